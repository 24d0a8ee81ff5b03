"""Failure rates of parts: a Gamma prior from the rates file, updated with the operator's own counts.

The prior has the file's mean, and the ends of its 95 % interval have the same ratio as the file's range: [0.2, 3]
means an order of magnitude of uncertainty, wherever the mean lies in it. Failures are a Poisson process, so n failures
in t part-years turn Gamma(k, b) into Gamma(k + n, b + t). A range of zero width is a known rate.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any

import numpy as np

from fournines.design.predict.rates import Rate
from fournines.report.posterior.figure import TAILS, Figure, Reals, generator, rounded
from fournines.report.posterior.gamma import gamma_quantile

_SHAPES = (0.05, 1e5)
"""Limits of the shape parameter. Beyond them a prior is practically uninformative, or exact."""


@dataclass(frozen=True, slots=True)
class Counted:
    """Observed failures of one kind of part. Raises ValueError for a negative count or an invalid duration."""

    events: int
    years: float
    """Part-years: ten hosts for half a year are five."""

    def __post_init__(self) -> None:
        if self.events < 0 or not 0 < self.years < math.inf:
            raise ValueError(f"{self.events} failures in {self.years} years")


@dataclass(frozen=True, slots=True)
class EventRate:
    """Gamma(shape, years): equivalent to `shape` failures observed in `years` part-years."""

    kind: str
    what: str
    basis: str
    """`published`, `assumed` or `yours`, as in the rates file; or `counted`."""
    shape: float
    """Infinite for a known rate."""
    years: float
    prior_per_year: float
    """The mean in the rates file."""
    known_per_year: float = 0.0
    """The rate when `shape` is infinite."""

    @property
    def figure(self) -> Figure:
        """Failures per part-year."""
        if math.isinf(self.shape):
            return Figure(*[self.known_per_year] * 3)
        mean = self.shape / self.years
        low, high = (gamma_quantile(tail, self.shape) / self.years for tail in TAILS)
        return Figure(mean, min(low, mean), max(high, mean))

    def factors(self, draws: int, seed: int) -> Reals:
        """Draws of the rate, as multiples of the rate that predictions use."""
        if math.isinf(self.shape) or not self.prior_per_year:
            return np.ones(draws)
        drawn = generator(seed, "rate", self.kind).standard_gamma(self.shape, draws)
        return drawn / (self.years * self.prior_per_year)

    def as_json(self) -> Mapping[str, Any]:
        return {
            "kind": self.kind,
            "what": self.what,
            "basis": self.basis,
            "per_year": self.figure.as_json(),
            "shape": None if math.isinf(self.shape) else rounded(self.shape),
            "years": None if math.isinf(self.shape) else rounded(self.years),
        }


def event_rate(rate: Rate, counted: Counted | None = None) -> EventRate:
    """The posterior rate of one kind of part. A rate that the operator fixed ignores `counted`."""
    low, high = rate.range
    if not rate.per_year or low >= high:
        return EventRate(rate.kind, rate.what, rate.basis, math.inf, math.inf, rate.per_year, rate.per_year)
    shape = shape_of(high / low) if low > 0 else _SHAPES[0]
    years = shape / rate.per_year
    if counted is None:
        return EventRate(rate.kind, rate.what, rate.basis, shape, years, rate.per_year)
    return EventRate(rate.kind, rate.what, "counted", shape + counted.events, years + counted.years, rate.per_year)


@cache
def shape_of(ratio: float) -> float:
    """The shape of the Gamma distribution whose 95 % interval has this ratio (above 1) of upper to lower end."""
    low, high = _SHAPES
    while high / low > 1 + 1e-5:
        middle = math.sqrt(low * high)
        below, above = (gamma_quantile(tail, middle) for tail in TAILS)
        # A larger shape gives a narrower interval.
        if not below or above / below > ratio:
            low = middle
        else:
            high = middle
    return high
