"""Outage streams: the rate and the duration distribution of one kind of outage.

Durations:

- `Fixed` for a failover that is charged its budget: n outages cost exactly n times the duration.
- `Exponential` for repairs and for outages from a Markov model: the sum of n is Gamma(n), so one draw per year.
- `LogNormal` for manual work, whose duration is skewed: a long tail, and never close to zero.

Arrivals are a Poisson process whose rate is rarely known. `uncertainty` is the error factor (95th percentile / median)
of a log-normal rate multiplier, the usual choice in probabilistic risk assessment since WASH-1400. The multiplier has
mean 1, so `per_year` remains the mean rate and `expected` does not depend on the uncertainty.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass
from statistics import NormalDist

YEAR_S = 365 * 86400.0
Z95 = NormalDist().inv_cdf(0.95)


@dataclass(frozen=True, slots=True)
class Fixed:
    """Every outage lasts exactly the stream's mean duration."""


@dataclass(frozen=True, slots=True)
class Exponential:
    """Memoryless outage durations."""


@dataclass(frozen=True, slots=True)
class LogNormal:
    """Raises ValueError unless 1 < p95_over_mean < 3.868, the largest ratio that a log-normal can have."""

    p95_over_mean: float

    def __post_init__(self) -> None:
        if not 1 < self.p95_over_mean < math.exp(Z95**2 / 2):
            raise ValueError(f"p95_over_mean is {self.p95_over_mean}, not between 1 and {math.exp(Z95**2 / 2):.3f}")

    @property
    def sigma(self) -> float:
        """The log-scale standard deviation: the smaller, less skewed root of ln(p95/mean) = z sigma - sigma^2/2."""
        return Z95 - math.sqrt(Z95**2 - 2 * math.log(self.p95_over_mean))


@dataclass(frozen=True, slots=True)
class Stream:
    """Raises ValueError if a number is negative or not finite, or if `uncertainty` is below 1."""

    name: str
    per_year: float
    """Mean number of outages in 365 days."""
    mean_s: float
    """Mean duration of an outage."""
    spread: Fixed | Exponential | LogNormal = Exponential()
    uncertainty: float = 1.0
    """Error factor of the rate; 1 means that the rate is known exactly."""
    cause: str = ""
    """Streams with the same cause share one rate multiplier, so their errors are correlated. Empty: independent."""

    def __post_init__(self) -> None:
        numbers = (self.per_year, self.mean_s, self.uncertainty)
        if not all(map(math.isfinite, numbers)) or min(numbers) < 0 or self.uncertainty < 1:
            raise ValueError(f"{self.name}: invalid rate, mean or uncertainty: {numbers}")

    @property
    def rate_sigma(self) -> float:
        """The log-scale standard deviation of the rate multiplier."""
        return math.log(self.uncertainty) / Z95


def expected(streams: Iterable[Stream]) -> float:
    """The exact mean annual downtime in seconds. Overlapping outages are summed, and the total is not capped."""
    return math.fsum(stream.per_year * stream.mean_s for stream in streams)
