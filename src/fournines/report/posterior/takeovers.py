"""Matches drills to the takeovers in a prediction, and estimates each takeover's coverage and duration.

A drill exercises the loss of a service's hosts if it silenced one of them, and the loss of its daemons if it stopped
one. If only the active member matters, the drill must have targeted that member: losing a controller that holds neither
the VIP nor the writer tests neither failover.

Each class of drills has its own posterior (Jeffreys prior). A takeover that several classes exercise, such as power
loss and isolation, weights them equally. Without pooling, one class's successes cannot dilute another's failures, and
one more success never lowers the estimate. A takeover without drills has the coverage that the rates file assumes.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache

import numpy as np

from fournines.design.faulttree.beta import beta_quantile
from fournines.model.columns import Column
from fournines.report.posterior.figure import TAILS, Reals, generator
from fournines.report.posterior.model import Takeover
from fournines.report.posterior.observation import Class
from fournines.report.posterior.trial import Tally, Trial, by_class
from fournines.services import catalogue
from fournines.services.protocols import Supervised


@dataclass(frozen=True, slots=True)
class TakeoverEvidence:
    """The drills that exercised one takeover."""

    takeover: Takeover
    classes: Mapping[Class, Tally]
    """The classes of those drills, including drills with an unknown result."""
    trials: tuple[Trial, ...]

    @property
    def drilled(self) -> Sequence[Class]:
        """The classes with at least one known result."""
        return [each for each, tally in self.classes.items() if tally.known]

    @property
    def assumed(self) -> bool:
        return not self.drilled

    def coverage(self, assumption: tuple[float, float, float], draws: int, seed: int) -> Reals:
        """Draws of the probability that the takeover succeeds. `assumption` is (mean, low, high)."""
        names = self.takeover.key
        if self.assumed:
            # A predicted coverage of 0 means that the design has no automatic failover.
            return assumed(assumption, draws, seed, *names) if self.takeover.coverage else np.zeros(draws)
        found = [
            beta(tally.worked, tally.failed, draws, seed, *names, each.fault, *each.roles)
            for each, tally in self.classes.items()
            if tally.known
        ]
        return np.mean(found, axis=0)

    def seconds(self, column: Column, draws: int, seed: int) -> Reals:
        """Draws of the mean duration of a successful takeover, by a Bayesian bootstrap (Rubin 1981) of the measured
        upper bounds. The timer bound counts as one more measurement, so it is the result without drills.
        """
        sample = np.array([self.takeover.seconds, *charged(self.trials, column)])
        weights = generator(seed, "seconds", *self.takeover.key, column).standard_exponential((sample.size, draws))
        return sample @ (weights / weights.sum(axis=0))


def evidence_for(takeover: Takeover, trials: Iterable[Trial]) -> TakeoverEvidence:
    """`trials` must share one configuration and fidelity."""
    matching = tuple(trial for trial in trials if exercises(trial, takeover))
    return TakeoverEvidence(takeover, {each: Tally.of(found) for each, found in by_class(matching).items()}, matching)


def exercises(trial: Trial, takeover: Takeover) -> bool:
    """Whether the drill forced this takeover."""
    fault = trial.fault
    affected = takeover.members & set(fault.hosts)
    if fault.blocks or not affected or affected == takeover.members:
        return False
    stopped = not fault.silences and fault.stops == takeover.service
    active = Supervised.of(catalogue()[takeover.service]).primary
    return (fault.silences if takeover.what == "hosts" else stopped) and (
        takeover.each or (active != "" and fault.target == active)
    )


def charged(trials: Iterable[Trial], column: Column) -> list[float]:
    """For each successful trial, the total outage of the column's worst probe. Skips a trial if any probe's total is
    unknown."""
    found: list[float] = []
    for trial in trials:
        totals = [each.total.upper_s if each.total else None for each in trial.in_column(column)]
        known = [each for each in totals if each is not None]
        if trial.recovered and known and len(known) == len(totals):
            found.append(max(known))
    return found


def beta(worked: int, failed: int, draws: int, seed: int, *names: str) -> Reals:
    """Draws of Beta(worked + 1/2, failed + 1/2) as X / (X + Y), where each gamma variate is Gamma(1/2) plus one
    exponential for each drill. One more success only adds to X, so it lowers no draw."""
    sums: list[Reals] = []
    for name, count in (("worked", worked), ("failed", failed)):
        rng = generator(seed, "coverage", name, *names)
        total = rng.standard_normal(draws) ** 2 / 2
        for _ in range(count):
            total += rng.standard_exponential(draws)
        sums.append(total)
    return sums[0] / (sums[0] + sums[1])


def assumed(assumption: tuple[float, float, float], draws: int, seed: int, *names: str) -> Reals:
    """Draws of the Beta with this mean whose 95 % interval starts at `low`; constant if there is no such Beta."""
    mean, low, _ = assumption
    if not 0 < low < mean < 1:
        return np.full(draws, mean)
    size = _size(mean, low)
    return generator(seed, "coverage", "assumed", *names).beta(size * mean, size * (1 - mean), draws)


@cache
def _size(mean: float, low: float) -> float:
    """The effective sample size of that Beta. A larger one gives a narrower interval."""
    small, large = 0.1, 1e6
    while large / small > 1 + 1e-5:
        middle = math.sqrt(small * large)
        if beta_quantile(TAILS[0], middle * mean, middle * (1 - mean)) < low:
            small = middle
        else:
            large = middle
    return large
