"""Cut the power of all hosts at once. They return in random order, minutes apart.

The cloud and its guests must return without an operator, and no host may be fenced for being late. The first and the
last host are four fifths of `timers.boot_grace` apart, which leaves the last one time to boot.
"""

from __future__ import annotations

import random
import time
from collections.abc import Sequence
from dataclasses import dataclass

from fournines.drills.faults import Fault, Means
from fournines.drills.faults.power_loss import PowerLoss
from fournines.errors import DrillError
from fournines.events import Event, Observer
from fournines.hosts import Host


def schedule(names: Sequence[str], seconds: float, chance: random.Random) -> list[tuple[float, str]]:
    """When each host gets power, in order: the first at once, the last after `seconds`."""
    between = sorted(chance.uniform(0, seconds) for _ in names[2:])
    return list(zip([0.0, *between, seconds], chance.sample(names, len(names)), strict=False))


@dataclass
class SiteBlackout(PowerLoss):
    name = "site-blackout"
    letter = "X"
    target = "all"
    blocks = True
    on_request = True
    fences_nothing = True

    hosts: Sequence[Host] = ()
    seconds: float = 0

    def equipped(self, means: Means, names: Sequence[str]) -> Fault:
        if len(names) < len(means.cloud.hosts):
            remedy = "omit --target, or drill power-loss"
            raise DrillError(f"{self.name} takes all hosts", remedy, code="TARGET-UNSUITABLE")
        return SiteBlackout([means.fleet[name] for name in names], 0.8 * means.cloud.timers.boot_grace)

    def recover(self, observer: Observer) -> None:
        began, hosts = time.monotonic(), {host.name: host for host in self.hosts}
        for due, name in schedule([*hosts], self.seconds, random.Random()):  # noqa: S311 - not cryptographic
            while (passed := time.monotonic() - began) < due:
                observer(Event("wait", "heal", f"power for {name} in {due - passed:.0f} s", seconds=passed))
                time.sleep(min(1.0, due - passed))
            self.heal([hosts[name]])
            observer(Event("note", "heal", f"has power after {passed:.0f} s", name))
