"""Standby: Pacemaker takes all that it keeps from the host, as before maintenance. Heal: the host may have it back.

No injury: no request may fail, neither now nor when the host is taken back. Which the host does by itself in the end:
Pacemaker would remember it for ever.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from fournines.drills.faults import Fault
from fournines.drills.faults._timer import armed, disarmed
from fournines.hosts import Host, run
from fournines.model.steps import Command
from fournines.services.pacemaker.service import standby


class Standby(Fault):
    name = "standby"
    letter = "N"
    service = "pacemaker"

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            end = f"crm_attribute --quiet --node {host.name} --name standby --delete"
            _run(host, standby(on=True), before=armed(self.name, end))

    def heal(self, targets: Sequence[Host]) -> None:
        for host in targets:
            _run(host, standby(on=False), after=disarmed(self.name))


def _run(host: Host, command: Command, before: str = "", after: str = "") -> None:
    run(host, ["sh", "-ec", f"{before}\n{shlex.join(command.argv)}\n{after}"], timeout=command.timeout)
