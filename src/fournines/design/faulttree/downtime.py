"""The distribution of annual downtime, by Monte Carlo simulation of a compound Poisson process.

Each simulated year first draws the rate multipliers, then the outages. `p_met` therefore covers both aleatory
uncertainty (chance) and epistemic uncertainty (unknown rates). Its confidence interval covers only the sampling error:
more years narrow it, but do not reduce the uncertainty of the rates. Outages are summed, which overestimates those that
overlap. A year's downtime is capped at one year.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import NormalDist

import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from fournines.design.faulttree.streams import YEAR_S, Fixed, LogNormal, Stream

CHUNK_YEARS = 1 << 17
"""Years simulated per batch; one array of them takes 1 MiB."""
RARE_RATE = 0.1
"""The annual rate below which it is cheaper to draw the total number of outages and then assign each to a year."""

Reals = NDArray[np.float64]
Counts = NDArray[np.int64]


@dataclass(frozen=True, slots=True)
class Downtime:
    """The downtime of one service, in seconds per year."""

    mean_s: float
    p50_s: float
    p90_s: float
    p95_s: float
    p_met: float
    """P(a year's downtime <= budget)."""
    interval_95: tuple[float, float]
    """The Wilson confidence interval of `p_met`, for this number of simulated years."""
    years: int
    seed: int


def simulate(streams: Sequence[Stream], budget_s: float, *, years: int = 1_000_000, seed: int = 0) -> Downtime:
    """Deterministic for the same streams, years and seed. Needs 8 bytes per year plus a few MiB.

    Raises ValueError if `years` < 1.
    """
    if years < 1:
        raise ValueError(f"years is {years}, must be at least 1")
    rng = np.random.default_rng(seed)
    down = np.zeros(years)
    for begin in range(0, years, CHUNK_YEARS):
        _add_downtime(down[begin : begin + CHUNK_YEARS], streams, rng)
    np.minimum(down, YEAR_S, out=down)
    met = int(np.count_nonzero(down <= budget_s))
    mean = float(down.mean())
    down.sort()
    p50, p90, p95 = (float(down[math.ceil(part * years) - 1]) for part in (0.50, 0.90, 0.95))
    return Downtime(mean, p50, p90, p95, met / years, wilson(met, years), years, seed)


def wilson(hits: int, trials: int, level: float = 0.95) -> tuple[float, float]:
    """The score interval of a proportion (Wilson 1927). Valid near 0 and 1, where the Wald interval has zero width."""
    z2 = NormalDist().inv_cdf((1 + level) / 2) ** 2
    share = hits / trials
    centre = share + z2 / (2 * trials)
    half = math.sqrt(z2 * (share * (1 - share) + z2 / (4 * trials)) / trials)
    scale = 1 + z2 / trials
    low = 0.0 if hits == 0 else (centre - half) / scale
    high = 1.0 if hits == trials else (centre + half) / scale
    return low, high


def _add_downtime(down: Reals, streams: Sequence[Stream], rng: Generator) -> None:
    """Add each stream's downtime to these years."""
    shared: dict[str, Reals] = {}
    for stream in streams:
        if not stream.per_year or not stream.mean_s:
            continue
        hit, counts = _counts(stream, len(down), shared, rng)
        if isinstance(stream.spread, LogNormal):
            _add_lognormal(down, hit, counts, stream.mean_s, stream.spread.sigma, rng)
        elif isinstance(stream.spread, Fixed):
            down[hit] += counts * stream.mean_s
        else:
            down[hit] += rng.standard_gamma(counts) * stream.mean_s


def _counts(stream: Stream, years: int, shared: dict[str, Reals], rng: Generator) -> tuple[Counts, Counts]:
    """(the distinct years with outages, their outage counts). `shared`: cause -> one standard normal per year."""
    sigma = stream.rate_sigma
    if not sigma and stream.per_year < RARE_RATE:
        drawn = rng.integers(years, size=rng.poisson(stream.per_year * years))
        return np.unique(drawn, return_counts=True)
    rate: Reals | float = stream.per_year
    if sigma:
        normal = shared.get(stream.cause) if stream.cause else None
        if normal is None:
            normal = rng.standard_normal(years)
        if stream.cause:
            shared[stream.cause] = normal
        rate = stream.per_year * np.exp(sigma * normal - sigma**2 / 2)
    counts = rng.poisson(rate, years)
    hit = np.flatnonzero(counts)
    return hit, counts[hit]


def _add_lognormal(down: Reals, hit: Counts, counts: Counts, mean_s: float, sigma: float, rng: Generator) -> None:
    """A sum of log-normals has no closed form: draw every year's first outage, then every second one, and so on."""
    while hit.size:
        down[hit] += mean_s * np.exp(sigma * rng.standard_normal(hit.size) - sigma**2 / 2)
        left = counts > 1
        hit, counts = hit[left], counts[left] - 1
