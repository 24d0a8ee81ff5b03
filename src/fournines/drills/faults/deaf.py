"""Drop all packets to a host, but none from it (one-way partition).

Its heartbeats still arrive, so a peer that only listens considers it alive.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.drills.faults._filter import Filter
from fournines.hosts import Host


class Deaf(Filter):
    name = "deaf"
    letter = "D"
    silences = True
    cuts = "apart"

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        return {"input": ["drop"]}
