"""Bayesian estimate of coverage, the probability that a failover succeeds. A tight estimate takes hundreds of drills.

With f failures in n drills of one class (same fault, role, configuration, fidelity and connections), the Jeffreys prior
Beta(1/2, 1/2) gives the posterior Beta(n - f + 1/2, f + 1/2). The number of failures among a year's m failovers is then
beta-binomial. All m share one unknown coverage, so bad years are more likely than with independent draws.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from fournines.design.faulttree.beta import beta_quantile, log_beta


@dataclass(frozen=True, slots=True)
class Coverage:
    """The posterior mean and equal-tailed 95 % credible interval of a failover class's coverage."""

    mean: float
    low: float
    high: float


@dataclass(frozen=True, slots=True)
class FailoverClass:
    """A failover class and its drill results. Raises ValueError unless 0 <= failed <= drills and events >= 0."""

    events: int
    """Failovers per year."""
    drills: int
    failed: int = 0

    def __post_init__(self) -> None:
        _posterior_shape(self.drills, self.failed)
        if self.events < 0:
            raise ValueError(f"{self.events} events")


def coverage(drills: int, failed: int = 0) -> Coverage:
    """The posterior, exact up to rounding. Raises ValueError unless 0 <= failed <= drills."""
    successes, failures = _posterior_shape(drills, failed)
    # Use quantiles of the failure probability: floats are dense near 0 but not near 1.
    low, high = (1 - beta_quantile(p, failures, successes) for p in (0.975, 0.025))
    return Coverage(successes / (successes + failures), low, high)


def p_slo_met(classes: Sequence[FailoverClass], left_s: float, repair_s: float) -> float:
    """The exact probability that a year with exactly these failovers stays within its downtime budget.

    `left_s` is the budget that remains after charging every failover its cost when it succeeds. A failed failover also
    costs a manual repair, exponentially distributed with mean `repair_s` > 0, so the sum of k repairs is Erlang
    distributed. With `left_s` = 0 no failover may fail: for one class that is E[c^m] = B(a + m, b) / B(a, b).
    """
    if left_s < 0:
        return 0.0
    failures = np.ones(1)
    for each in classes:
        failures = np.convolve(failures, _failure_count_pmf(each))
    ratio = left_s / repair_s
    within, more, poisson = 0.0, 1.0, math.exp(-ratio)
    # P(k exponential repairs take at most r mean repair times) = P(Poisson(r) >= k).
    for count, probability in enumerate(failures.tolist()):
        within += probability * more
        more = max(0.0, more - poisson)
        poisson *= ratio / (count + 1)
    return within


def _posterior_shape(drills: int, failed: int) -> tuple[float, float]:
    if not 0 <= failed <= drills:
        raise ValueError(f"{failed} of {drills} drills failed")
    return drills - failed + 0.5, failed + 0.5


def _failure_count_pmf(each: FailoverClass) -> list[float]:
    """P(k of a year's failovers fail) for k = 0 .. events."""
    successes, failures = _posterior_shape(each.drills, each.failed)
    total, prior = each.events, log_beta(successes, failures)
    # C(m, k) = 1 / ((m + 1) B(m - k + 1, k + 1)), which does not overflow as a logarithm.
    return [
        math.exp(log_beta(successes + total - k, failures + k) - prior - log_beta(total - k + 1, k + 1)) / (total + 1)
        for k in range(total + 1)
    ]
