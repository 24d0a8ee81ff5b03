"""Crash one daemon with SIGKILL.

systemd or Pacemaker restarts it. The heal starts it even if it has reached systemd's start rate limit.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import undo_on
from fournines.drills.faults._daemon import FIND_UNIT, DaemonFault
from fournines.hosts import Host, run

_KILL = f"""{FIND_UNIT}
systemctl kill --kill-whom=main --signal=KILL "$unit"
"""
# reset-failed also resets the unit's start rate limit.
_RESTART = """
systemctl reset-failed "$1" 2> /dev/null || true
systemctl list-units --all --plain --no-legend --state=failed,auto-restart,dead "$1" | cut -d ' ' -f 1 |
while read -r unit; do
    ! systemctl is-enabled --quiet "$unit" || systemctl start "$unit"
done
"""


class Kill(DaemonFault):
    name = "kill"
    letter = "A"

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            run(host, ["sh", "-ec", _KILL, "nines", self.units])

    def heal(self, targets: Sequence[Host]) -> None:
        undo_on(targets, ["sh", "-ec", _RESTART, "nines", self.units], timeout=150)
