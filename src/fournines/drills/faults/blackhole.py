"""Drop all packets to and from a host, while its links stay up.

This models a switch that stops forwarding. `host-isolate` also removes the carrier, like a pulled cable.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.drills.faults._filter import Filter
from fournines.hosts import Host


class Blackhole(Filter):
    name = "blackhole"
    letter = "D"
    silences = True
    cuts = "apart"

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        return {"input": ["drop"], "output": ["drop"]}
