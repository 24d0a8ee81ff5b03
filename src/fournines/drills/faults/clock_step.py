"""Step a host's clock five minutes ahead (real hosts only).

The host then disagrees with the others on the age of tokens. No timer bounds the outage. The heal sets the clock to
where it would be without the step.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from fournines.drills.faults import Fault, undo_on
from fournines.drills.faults._resource_pressure import refuse_shared
from fournines.drills.faults._timer import arm_timer, disarm_timer
from fournines.hosts import Host, run
from fournines.programs import on_host

SECONDS = 300
_STATE_FILE = "/run/nines-clock-step"


class ClockStep(Fault):
    name = "clock-step"
    letter = "D"
    severs = True
    bounded = False

    def possible(self, targets: Sequence[Host]) -> None:
        refuse_shared(targets, "clock")

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            run(host, ["sh", "-ec", f"{arm_timer(self.name, _step('back'))}\n{_step(str(SECONDS))}"])

    def heal(self, targets: Sequence[Host]) -> None:
        undo_on(targets, ["sh", "-ec", f"{_step('back')}\n{disarm_timer(self.name)}"])


def _step(how: str) -> str:
    return shlex.join(["python3", "-c", on_host("step_clock.py"), _STATE_FILE, how])
