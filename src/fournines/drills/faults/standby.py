"""Put a host in Pacemaker standby, as before maintenance.

No request may fail, either when its resources move away or when the heal ends the standby. Standby is persistent, so
the host's heal timer ends it if the drill dies.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from fournines.drills.faults import Fault
from fournines.drills.faults._timer import arm_timer, disarm_timer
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
            _run(host, standby(on=True), before=arm_timer(self.name, end))

    def heal(self, targets: Sequence[Host]) -> None:
        for host in targets:
            _run(host, standby(on=False), after=disarm_timer(self.name))


def _run(host: Host, command: Command, before: str = "", after: str = "") -> None:
    run(host, ["sh", "-ec", f"{before}\n{shlex.join(command.argv)}\n{after}"], timeout=command.timeout)
