"""Three of ten packets to a host are lost, as behind a dying cable or a full switch. Nothing fails: it gets slow."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.drills.faults._filter import Filter
from fournines.hosts import Host, Sharing
from fournines.services.supervision.onhost.outlier import LATER, OUT

PERCENT = 30


class PacketLoss(Filter):
    """No timer bounds what it costs: connections are tried again for as long as their clients have patience."""

    name = "packet-loss"
    letter = "B"
    target = "control"
    severs = True
    bounded = False

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            if isinstance(host, Sharing):
                # A controller that leaves ends its daemons and loads them again: a real one on its own cores.
                host.give_way_while(str(OUT), LATER)
        super().inject(targets)

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        return {"input": [f"numgen random mod 100 < {PERCENT} drop"]}
