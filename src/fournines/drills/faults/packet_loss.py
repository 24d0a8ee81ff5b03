"""Drop 30% of the packets to a host.

This models a failing cable or a congested switch: the host gets slow but does not fail. No timer bounds the outage,
because TCP retransmits until the client times out.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.drills.faults._filter import Filter
from fournines.hosts import Host, Sharing
from fournines.services.supervision.onhost.outlier import OUT, STOP_DELAY_S

PERCENT = 30


class PacketLoss(Filter):
    name = "packet-loss"
    letter = "B"
    target = "control"
    severs = True
    bounded = False

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            if isinstance(host, Sharing):
                # A controller that ejects itself reloads its daemons. A real one would do that on its own CPUs.
                host.give_way_while(str(OUT), STOP_DELAY_S)
        super().inject(targets)

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        return {"input": [f"numgen random mod 100 < {PERCENT} drop"]}
