"""Hang one daemon with SIGSTOP.

The daemon keeps its connections and its port, and the kernel still accepts new connections. A health check detects
this; process supervision does not. The heal, or the host's heal timer, sends SIGCONT unless the daemon's supervisor has
replaced it.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import undo_on
from fournines.drills.faults._daemon import FIND_UNIT, DaemonFault
from fournines.drills.faults._timer import arm_timer, disarm_timer
from fournines.hosts import Host, run
from fournines.model.columns import Letter

_FREEZE = f"""{FIND_UNIT}
{arm_timer("freeze", 'systemctl kill --signal=CONT "$unit"')}
systemctl kill --kill-whom=all --signal=STOP "$unit"
"""
# Signalling fails for a unit that was stopped meanwhile.
_THAW = f"""
systemctl list-units --plain --no-legend "$1" | cut -d ' ' -f 1 |
while read -r unit; do
    systemctl kill --kill-whom=all --signal=CONT "$unit" 2> /dev/null || true
done
{disarm_timer("freeze")}
"""
_HUNG: dict[Letter, Letter] = {"A": "B", "O": "F"}
"""Class of a daemon's crash -> class of its hang, where they differ. Connections are not refused, so requests wait
for a health check to time out, and an OSD's peers for its heartbeats."""


class Freeze(DaemonFault):
    name = "freeze"
    letter = "B"
    hangs = True

    def letter_of(self, fault_class: Letter) -> Letter:
        return _HUNG.get(fault_class, fault_class)

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            run(host, ["sh", "-ec", _FREEZE, "nines", self.units])

    def heal(self, targets: Sequence[Host]) -> None:
        undo_on(targets, ["sh", "-ec", _THAW, "nines", self.units])
