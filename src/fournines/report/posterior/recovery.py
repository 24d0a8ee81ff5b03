"""Recovery times for one column of the budget table in one class of drills, from the outages' upper bounds."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, get_args

import numpy as np

from fournines.design.faulttree.coverage import coverage
from fournines.model.columns import Column
from fournines.report.posterior.figure import Figure, generator, rounded
from fournines.report.posterior.observation import Class
from fournines.report.posterior.trial import Trial

PERCENTILES = (50, 90, 95)
RESAMPLES = 1000


@dataclass(frozen=True, slots=True)
class Recovery:
    """Each drill counts once, with the worst of the column's probes."""

    column: Column
    seconds: tuple[float, ...]
    """The worst outage of each drill that recovered, sorted."""
    percentiles: Mapping[int, Figure]
    """Nearest-rank percentiles of `seconds`, with bootstrap intervals. Empty without measurements."""
    failed: int
    """Drills that did not recover. They count as over budget, and are not in the percentiles."""
    unknown: int
    """Drills with an unknown result or duration. They are in no other figure."""
    budget_s: float | None
    """The smallest budget; None if any drill had none."""
    bound_s: float | None
    """The largest timer bound; None if any drill had none."""
    within: int | None
    """How many of `seconds` are within the budget."""

    @property
    def share(self) -> Figure | None:
        """The share of drills with a known result that were within budget (Jeffreys prior)."""
        if self.within is None:
            return None
        known = len(self.seconds) + self.failed
        found = coverage(known, known - self.within)
        return Figure(found.mean, found.low, found.high)

    def as_json(self) -> Mapping[str, Any]:
        share = self.share
        return {
            "column": self.column,
            "seconds": [rounded(each) for each in self.seconds],
            "percentiles": {f"p{at}": figure.as_json() for at, figure in self.percentiles.items()},
            "failed": self.failed,
            "unknown": self.unknown,
            "budget_s": self.budget_s,
            "bound_s": None if self.bound_s is None else rounded(self.bound_s),
            "within_budget": self.within,
            "share_within_budget": None if share is None else share.as_json(),
        }


def recoveries(of: Class, trials: Sequence[Trial], seed: int) -> Sequence[Recovery]:
    """One for each column that the class's trials probed."""
    probed = {each.column for trial in trials for each in trial.observations}
    columns: tuple[Column, ...] = get_args(Column)
    return [_recovery(of, column, trials, seed) for column in columns if column in probed]


def _recovery(of: Class, column: Column, trials: Sequence[Trial], seed: int) -> Recovery:
    seconds: list[float] = []
    failed = unknown = 0
    observations = [each for trial in trials for each in trial.in_column(column)]
    for trial in trials:
        probes = trial.in_column(column)
        results = {each.recovered for each in probes}
        uppers = [each.outage.upper_s if each.outage else None for each in probes]
        known = [each for each in uppers if each is not None]
        if False in results:
            failed += 1
        elif results != {True} or len(known) < len(uppers):
            unknown += 1
        else:
            seconds.append(max(known))
    seconds.sort()
    budgets = [each.budget_s for each in observations]
    bounds = [each.bound_s for each in observations]
    numbers = [each for each in budgets if each is not None]
    budget = min(numbers) if len(numbers) == len(budgets) else None
    widest = [each for each in bounds if each is not None]
    return Recovery(
        column,
        tuple(seconds),
        _percentiles(seconds, seed, of, column),
        failed,
        unknown,
        budget,
        max(widest) if len(widest) == len(bounds) else None,
        None if budget is None else sum(each <= budget for each in seconds),
    )


def _percentiles(seconds: Sequence[float], seed: int, of: Class, column: str) -> Mapping[int, Figure]:
    if not seconds:
        return {}
    rng = generator(seed, "recovery", of.fault, *of.roles, of.configuration, of.fidelity, of.connections, column)
    size = len(seconds)
    drawn = np.sort(np.array(seconds)[rng.integers(size, size=(RESAMPLES, size))], axis=1)
    found: dict[int, Figure] = {}
    for at in PERCENTILES:
        place = math.ceil(at * size / 100) - 1
        here, around = seconds[place], Figure.of(drawn[:, place])
        found[at] = Figure(here, min(here, around.low), max(here, around.high))
    return found
