"""Proposes shorter timers and repair times. They leave the fault trees unchanged, and never add downtime."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Literal

from fournines.design.checks import Design
from fournines.design.checks.timing import BUDGET, TimingCheck
from fournines.design.predict.rates import OUTSIDE, defaults, rates
from fournines.design.remedies.change import Change
from fournines.model.cloud import Cloud
from fournines.model.timers import LAB, Timers

_HOURS = (0.15, 0.25, 0.5, 1, 1.5, 2, 3, 4, 8, 12, 24, 48)
_REPAIRS = {
    "hardware": "repair a host's hardware",
    "system": "recover a crashed host",
    "daemon": "repair a daemon that does not restart",
    "disk": "recover a lost disk's data",
    "failover": "have an operator respond",
}


@dataclass(frozen=True, slots=True)
class Setting:
    """A timer or a repair time that can be lowered."""

    kind: Literal["timer", "repair"]
    name: str
    now: float
    values: tuple[float, ...]
    """Ascending, and all below `now`. The first applies."""

    def apply(self, cloud: Cloud) -> Cloud:
        if self.kind == "timer":
            return replace(cloud, own_timers=cloud.timers.but({self.name: self.values[0]}))
        rate = {**cloud.rates.get(self.name, {}), "repair_hours": self.values[0]}
        return replace(cloud, rates={**cloud.rates, self.name: rate})

    @property
    def change(self) -> Change:
        value = self.values[0]
        if self.kind == "timer":
            what = f"lower the timer {self.name} from {self.now:g} to {value:g}"
            return Change("timer", what, (f"timers.{self.name}={value:g}",))
        repair = _REPAIRS.get(self.name, f"repair a {self.name}")
        what = f"{repair} in {_duration(value)} instead of {_duration(self.now)}"
        return Change("repair", what, (f"rates.{self.name}.repair_hours={value:g}",))


def settings(cloud: Cloud) -> Iterator[Setting]:
    """Timers go down to the lab's, the shortest that are drilled. Repair times go down to half the default."""
    bounds, conflicts = _bounds(cloud), _conflicts(cloud)
    for name in filter(Timers.configures, Timers.model_fields):
        now = getattr(cloud.timers, name)
        values: list[float] = []
        for value in sorted({getattr(LAB, name), getattr(cloud.profile.timers, name)}):
            if value < now:
                changed = Setting("timer", name, now, (value,)).apply(cloud)
                if _bounds(changed) < bounds and _conflicts(changed) <= conflicts:
                    values.append(value)
        if values:
            yield Setting("timer", name, now, tuple(values))
    for kind, rate in rates(cloud).items():
        hours = tuple(each for each in _HOURS if defaults()[kind].repair_hours / 2 <= each < rate.repair_hours)
        if hours and rate.counted and kind not in OUTSIDE:
            yield Setting("repair", kind, rate.repair_hours, hours)


def _bounds(cloud: Cloud) -> float:
    """The sum of all failover times."""
    failovers = (each.failover for each in cloud.services.values() if each.failover)
    return sum(getattr(cloud.timers, name)() for each in failovers for name in (each.timer, each.killed) if name)


def _conflicts(cloud: Cloud) -> set[tuple[str, str]]:
    return {(each.code, each.subject) for each in TimingCheck().check(Design(cloud)) if each.code != BUDGET.code}


def _duration(hours: float) -> str:
    return f"{hours * 60:.0f} min" if hours < 2 else f"{hours:g} h"
