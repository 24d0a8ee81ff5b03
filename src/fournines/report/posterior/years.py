"""P(yearly downtime <= budget) for many worlds at once, each with known outage frequencies and durations.

In one world a year is a compound Poisson process. `fournines.design.faulttree.downtime` simulates it; this module
computes the distribution, so that a world's result has no sampling noise. Each duration is split between two
neighbouring grid points so as to preserve its mean. The distribution of the sum follows from the generating function

    E z^S = exp(sum of rate * (E z^T - 1))

by a Fourier transform on a circle slightly smaller than the unit circle, which suppresses wrap-around from beyond the
grid (Embrechts and Frei, "Panjer recursion versus FFT for compound distributions", 2009).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from fournines.report.posterior.figure import Reals

STEPS = 512
"""Grid steps in a budget: 6 s each for 52.6 min."""
MIN_BUDGET_S = 1e-3
"""A smaller budget is treated as zero."""
_POINTS = 2 * STEPS
_RADIUS = 10 ** (-8 / _POINTS)
"""Damps wrap-around by 1e-8."""
_CHUNK = 128
"""Worlds per batch, so that the inner loop's arrays fit in a core's cache."""


@dataclass(frozen=True, slots=True)
class Outages:
    """One source of outages. The arrays have one entry for each world."""

    per_year: Reals
    mean_s: Reals
    exponential: bool
    """If False, every outage lasts exactly the mean."""


def within(sources: Sequence[Outages], budget_s: float, worlds: int) -> Reals:
    """P(yearly downtime <= `budget_s`) in each world. Raises ValueError for a negative budget."""
    return within_each([sources], budget_s, worlds)[0]


def within_each(groups: Sequence[Sequence[Outages]], budget_s: float, worlds: int) -> Reals:
    """`within` for the first group, the first two, and so on: one row for each."""
    if budget_s < 0:
        raise ValueError(f"negative budget of {budget_s} s")
    if budget_s < MIN_BUDGET_S:
        rates = [sum((each.per_year * (each.mean_s > 0) for each in group), np.zeros(worlds)) for group in groups]
        return np.exp(-np.cumsum(rates, axis=0))
    found = np.zeros((len(groups), worlds))
    for at in range(0, worlds, _CHUNK):
        part = slice(at, min(at + _CHUNK, worlds))
        exponents = np.cumsum([_exponent(group, budget_s / STEPS, part) for group in groups], axis=0)
        probabilities = np.fft.irfft(np.exp(exponents), _POINTS)[..., : STEPS + 1] / _RADIUS ** np.arange(STEPS + 1)
        found[:, part] = np.clip(probabilities.sum(axis=-1), 0.0, 1.0)
    return found


def _exponent(sources: Sequence[Outages], step: float, part: slice) -> NDArray[np.complex128]:
    """The logarithm of the generating function, in these worlds."""
    log_z = np.log(_RADIUS) - 2j * np.pi * np.arange(_POINTS // 2 + 1) / _POINTS
    z = np.exp(log_z)
    exponent = np.zeros((part.stop - part.start, z.size), dtype=np.complex128)
    rates: list[Reals] = []
    changes: list[NDArray[np.complex128]] = []
    for each in sources:
        means = each.mean_s[part] / step
        # Repair times are the same in every world, so one row is enough.
        ratio = (means if np.ptp(means) else means[:1])[:, np.newaxis]
        if each.exponential:
            # A geometric distribution from one step on, with the remaining mass at zero to preserve the mean.
            p_end = -np.expm1(-1 / np.maximum(ratio, 1e-9))
            change = ratio * p_end * (p_end * z / (1 - (1 - p_end) * z) - 1)
        else:
            whole = np.floor(ratio)
            change = np.exp(whole * log_z) * (1 + (ratio - whole) * (z - 1)) - 1
        if len(change) == 1:
            rates.append(each.per_year[part])
            changes.append(change[0])
        else:
            exponent += each.per_year[part, np.newaxis] * change
    if changes:
        exponent += np.transpose(rates) @ np.array(changes)
    return exponent
