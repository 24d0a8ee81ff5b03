"""Limit a host's traffic to 10 Mbit/s in each direction.

This models a port that negotiated its lowest speed. Excess packets are dropped, not queued, and TCP slows down to the
limit. No timer bounds the outage: it lasts while demand exceeds the limit.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.drills.faults._filter import Filter
from fournines.hosts import Host

KILOBYTES_A_SECOND = 1250
_BURST_KILOBYTES = 64


class Bandwidth(Filter):
    name = "bandwidth"
    letter = "B"
    target = "control"
    severs = True
    bounded = False

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        rule = f"limit rate over {KILOBYTES_A_SECOND} kbytes/second burst {_BURST_KILOBYTES} kbytes drop"
        return {"input": [rule], "output": [rule]}
