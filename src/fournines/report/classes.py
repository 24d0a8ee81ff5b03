"""Outage percentiles by fault class, against budget and timer bound. Pure.

Percentiles use the nearest rank, so each is a measured value. An outage whose end was not observed sorts above every
number, so a percentile can be unknown.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby

from fournines.drills.evidence import Drill
from fournines.drills.report import ProbeReport
from fournines.model.budgets import CLASSES

Span = tuple[float, float]
"""(minimum, maximum)"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeClass:
    """One probe over the valid drills of a class in which it observed the failover."""

    name: str
    values: tuple[float | None, ...]
    """The upper bound of each drill's worst outage, ascending, with unknown ones (None) last. 0 is no outage."""
    budgets: Span | None
    """None if the class has no budget."""
    bounds: Span | None
    """The timer bounds; None if they are 0 or no timer bounds the outage."""
    over: int
    """Number of drills over budget."""
    ratio: float | None
    """Median ratio of the outage after the fault to its bound; None without a bound, or if unknown."""

    @property
    def seen(self) -> int:
        """Number of drills with an outage."""
        return sum(value is None or value > 0 for value in self.values)

    @property
    def median(self) -> float | None:
        return percentile(self.values, 0.5)

    @property
    def p95(self) -> float | None:
        return percentile(self.values, 0.95)

    @property
    def worst(self) -> float | None:
        return self.values[-1]


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultClass:
    letter: str
    title: str
    faults: tuple[tuple[str, int], ...]
    """(fault, number of valid drills)"""
    drills: int
    probes: tuple[ProbeClass, ...]

    @property
    def affected(self) -> tuple[ProbeClass, ...]:
        """The probes with an outage, or with a bound that allows one."""
        return tuple(probe for probe in self.probes if probe.seen or probe.bounds)

    @property
    def unaffected(self) -> tuple[str, ...]:
        return tuple(probe.name for probe in self.probes if not probe.seen and not probe.bounds)

    @property
    def scale_s(self) -> float:
        """The largest plotted value, in seconds."""
        shown = [value for probe in self.affected for value in probe.values if value is not None]
        shown += [span[1] for probe in self.affected for span in (probe.budgets, probe.bounds) if span]
        return max(shown, default=0.0) or 1.0


def percentile(ascending: Sequence[float | None], fraction: float) -> float | None:
    """Nearest rank. Needs at least one value."""
    return ascending[max(0, math.ceil(fraction * len(ascending)) - 1)]


def classes(drills: Iterable[Drill]) -> tuple[FaultClass, ...]:
    """Valid drills only, sorted by letter with the null drill last."""
    valid = sorted((drill for drill in drills if drill.valid), key=_order)
    return tuple(_class(list(group)) for _, group in groupby(valid, key=_order))


def _order(drill: Drill) -> tuple[bool, str]:
    return (drill.null, drill.letter or "~")


def _class(drills: Sequence[Drill]) -> FaultClass:
    letter = drills[0].letter
    titles = {str(key): title for key, title in CLASSES.items()}
    by_probe: dict[str, list[ProbeReport]] = {}
    for drill in drills:
        for probe in drill.measured.probes if drill.measured else ():
            if probe.met:
                by_probe.setdefault(probe.name, []).append(probe)
    return FaultClass(
        letter=letter,
        title=titles.get(letter, "no class"),
        faults=tuple(sorted(Counter(drill.kind for drill in drills).items())),
        drills=len(drills),
        probes=tuple(_probe(name, reports) for name, reports in by_probe.items()),
    )


def _probe(name: str, reports: Sequence[ProbeReport]) -> ProbeClass:
    ratios = [
        None if (seen := one.phases["fault"].outage.upper_s) is None else seen / one.bound_s
        for one in reports
        if one.bound_s
    ]
    return ProbeClass(
        name=name,
        values=tuple(ascending(one.outage.upper_s for one in reports)),
        budgets=_span(one.budget_s for one in reports),
        bounds=_span(one.bound_s or None for one in reports),
        over=sum(one.budget_kept is False for one in reports),
        ratio=percentile(ascending(ratios), 0.5) if ratios else None,
    )


def ascending(values: Iterable[float | None]) -> list[float | None]:
    """Unknown values (None) sort last."""
    return sorted(values, key=lambda value: math.inf if value is None else value)


def _span(values: Iterable[float | None]) -> Span | None:
    found = [value for value in values if value is not None]
    return (min(found), max(found)) if found else None
