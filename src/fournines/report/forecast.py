"""Compares the outages predicted before each fault with those measured. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from fournines.drills.evidence import Drill
from fournines.drills.outages import Bounds
from fournines.report.classes import ascending, percentile


@dataclass(frozen=True, slots=True)
class Point:
    """One affected probe in one drill."""

    drill: int
    probe: str
    predicted_s: float
    """The longest outage that the configured timers allow."""
    lower_s: float
    upper_s: float | None
    """Bounds of the worst outage between fault and heal. None if its end was not observed."""

    @property
    def held(self) -> bool | None:
        """None if the measurement is inconclusive."""
        return Bounds(self.lower_s, self.upper_s).within(self.predicted_s)


@dataclass(frozen=True, slots=True)
class Calibration:
    points: tuple[Point, ...]

    def count(self, held: bool | None) -> int:
        return sum(point.held is held for point in self.points)

    @property
    def ratio(self) -> float | None:
        """Median ratio of measured to predicted over actual outages; None if unknown or there were none."""
        outages = [one for one in self.points if one.upper_s != 0]
        return _median([None if one.upper_s is None else one.upper_s / one.predicted_s for one in outages])


def calibration(drills: Iterable[Drill]) -> Calibration:
    """Over all valid drills."""
    return Calibration(tuple(point for drill in drills if drill.valid for point in _points(drill)))


def _points(drill: Drill) -> Iterable[Point]:
    for probe in drill.measured.probes if drill.measured else ():
        predicted = drill.forecasts.get(probe.name)
        if predicted is not None and probe.met:
            outage = probe.phases["fault"].outage
            yield Point(drill.number, probe.name, predicted, outage.lower_s, outage.upper_s)


def _median(values: Sequence[float | None]) -> float | None:
    return percentile(ascending(values), 0.5) if values else None
