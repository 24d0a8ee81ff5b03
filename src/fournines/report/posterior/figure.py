"""An uncertain quantity as mean and interval, and reproducible random streams."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

Reals = NDArray[np.float64]

TAILS = (0.025, 0.975)
"""Every interval in this package is equal-tailed."""


@dataclass(frozen=True, slots=True)
class Figure:
    """Mean and equal-tailed 95 % interval. The interval is widened if a long tail puts the mean outside it."""

    mean: float
    low: float
    high: float

    @classmethod
    def of(cls, draws: Reals) -> Figure:
        """Raises ValueError for no draws."""
        if not draws.size:
            raise ValueError("no draws")
        mean = float(draws.mean())
        low, high = (float(each) for each in np.quantile(draws, TAILS))
        return cls(mean, min(low, mean), max(high, mean))

    def as_json(self) -> Mapping[str, float]:
        return {"mean": rounded(self.mean), "low": rounded(self.low), "high": rounded(self.high)}


def rounded(value: float) -> float:
    """Six significant digits: more are noise, and differ between machines."""
    return float(f"{value:.6g}")


def generator(seed: int, *names: str) -> Generator:
    """A random stream that depends only on the seed and these names."""
    return np.random.default_rng([seed, *"\0".join(names).encode()])
