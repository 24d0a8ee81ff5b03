"""Drop a host's DNS traffic.

Clients must not notice, because the cloud's names are in every host's /etc/hosts. The drill exposes any daemon that
resolves another name on each request, and so would hang for seconds. Guests are unaffected: their DNS servers run in
separate network namespaces.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.drills.faults._filter import Filter
from fournines.hosts import Host

_PORTS = "{ 53, 853 }"


class DnsGone(Filter):
    name = "dns-gone"
    letter = "N"
    target = "control"

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        return {
            "input": [f"meta l4proto {{ tcp, udp }} th sport {_PORTS} drop"],
            "output": [f"meta l4proto {{ tcp, udp }} th dport {_PORTS} drop"],
        }
