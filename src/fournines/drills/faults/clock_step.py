"""A host's clock jumps ahead by five minutes: its tokens look too old elsewhere, and what is fresh looks so to it."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from fournines.drills.faults import Fault, undo_on
from fournines.drills.faults._resource_pressure import refuse_shared
from fournines.drills.faults._timer import armed, disarmed
from fournines.hosts import Host, run
from fournines.programs import on_host

SECONDS = 300
_KEPT = "/run/nines-clock-step"


class ClockStep(Fault):
    """Heal: the clock goes as if it had never jumped. No timer bounds what it costs."""

    name = "clock-step"
    letter = "D"
    severs = True
    bounded = False

    def possible(self, targets: Sequence[Host]) -> None:
        refuse_shared(targets, "clock")

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            run(host, ["sh", "-ec", f"{armed(self.name, _step('back'))}\n{_step(str(SECONDS))}"])

    def heal(self, targets: Sequence[Host]) -> None:
        undo_on(targets, ["sh", "-ec", f"{_step('back')}\n{disarmed(self.name)}"])


def _step(how: str) -> str:
    return shlex.join(["python3", "-c", on_host("step_clock.py"), _KEPT, how])
