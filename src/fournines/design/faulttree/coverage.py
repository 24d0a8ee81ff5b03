"""Bayesian estimate of coverage, the probability that a failover succeeds. A tight estimate takes hundreds of drills.

With f failures in n drills of one class (same fault, role, configuration, fidelity and connections), the Jeffreys prior
Beta(1/2, 1/2) gives the posterior Beta(n - f + 1/2, f + 1/2).
"""

from __future__ import annotations

from dataclasses import dataclass

from fournines.design.faulttree.beta import beta_quantile


@dataclass(frozen=True, slots=True)
class Coverage:
    """The posterior mean and equal-tailed 95 % credible interval of a failover class's coverage."""

    mean: float
    low: float
    high: float


def coverage(drills: int, failed: int = 0) -> Coverage:
    """The posterior, exact up to rounding. Raises ValueError unless 0 <= failed <= drills."""
    if not 0 <= failed <= drills:
        raise ValueError(f"{failed} of {drills} drills failed")
    successes, failures = drills - failed + 0.5, failed + 0.5
    # Use quantiles of the failure probability: floats are dense near 0 but not near 1.
    low, high = (1 - beta_quantile(p, failures, successes) for p in (0.975, 0.025))
    return Coverage(successes / (successes + failures), low, high)
