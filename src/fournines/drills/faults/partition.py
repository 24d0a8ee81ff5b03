"""Partition the targets from the other hosts, but not from clients.

The targets still reach each other. This is the split-brain case for quorum services: a minority that holds the VIP
still gets every request, and must accept no write.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.drills.faults._filter import Filter
from fournines.errors import DrillError
from fournines.hosts import Host, run

_CLOUD = "nft list set inet fournines links"
"""Lists the addresses of all hosts, from the firewall's set."""


class Partition(Filter):
    name = "partition"
    letter = "D"
    severs = True
    cuts = "together"

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        own = {address for each in targets for address in run(each, ["hostname", "-I"]).split()}
        listed = run(host, ["sh", "-c", _CLOUD]).partition("elements = {")[2].partition("}")[0]
        others = sorted({address.strip() for address in listed.split(",")} - own)
        if not others:
            raise DrillError(
                f"cannot partition {host.name}: every host is a target", "name fewer hosts", code="TARGET-COUNT-INVALID"
            )
        hosts = f"{{ {', '.join(others)} }}"
        return {"input": [f"ip saddr {hosts} drop"], "output": [f"ip daddr {hosts} drop"]}
