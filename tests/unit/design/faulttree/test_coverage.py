from __future__ import annotations

import math

import numpy as np
import pytest

from fournines.design.faulttree.beta import beta_cdf, beta_quantile
from fournines.design.faulttree.coverage import coverage


@pytest.mark.parametrize("x", [1e-9, 0.01, 0.3, 0.5, 0.77, 0.999])
def test_beta_cdf_matches_closed_forms(x: float) -> None:
    assert beta_cdf(x, 0.5, 0.5) == pytest.approx(2 / math.pi * math.asin(math.sqrt(x)), rel=1e-11)
    assert beta_cdf(x, 1, 7) == pytest.approx(-math.expm1(7 * math.log1p(-x)), rel=1e-11)
    # The CDF of Beta(a, b) at x is the probability of at least a successes in a + b - 1 trials.
    for a, b in ((3, 9), (40, 2), (60, 41)):
        n = a + b - 1
        binomial = sum(math.comb(n, k) * x**k * (1 - x) ** (n - k) for k in range(a, n + 1))
        assert beta_cdf(x, a, b) == pytest.approx(binomial, rel=1e-10, abs=1e-300)


@pytest.mark.parametrize(("a", "b"), [(0.5, 10.5), (0.5, 1000.5), (3.5, 97.5), (999.5, 1.5), (2e5, 3e5)])
def test_quantile_inverts_the_cdf(a: float, b: float) -> None:
    for p in (0.001, 0.025, 0.5, 0.95, 0.975):
        assert beta_cdf(beta_quantile(p, a, b), a, b) == pytest.approx(p, rel=1e-9)


def test_beta_cdf_outside_the_unit_interval() -> None:
    assert (beta_cdf(-1, 2, 3), beta_cdf(0, 2, 3), beta_cdf(1, 2, 3), beta_cdf(2, 2, 3)) == (0, 0, 1, 1)


def test_coverage_after_drills() -> None:
    got = coverage(10)
    assert got.mean == pytest.approx(10.5 / 11)
    sample = np.random.default_rng(1).beta(10.5, 0.5, 1_000_000)
    assert got.low == pytest.approx(float(np.quantile(sample, 0.025)), abs=0.001)
    assert got.high == pytest.approx(float(np.quantile(sample, 0.975)), abs=1e-5)
    # 10 successful drills do not demonstrate 90 % coverage, but 100 do. One failure outweighs many successes.
    assert got.low < 0.9 < coverage(100).low
    assert coverage(100, 1).mean == pytest.approx(99.5 / 101)
    assert coverage(100, 1).low < coverage(60).low


def test_coverage_without_drills_is_the_prior() -> None:
    got = coverage(0)
    assert got.mean == 0.5
    assert (got.low, got.high) == pytest.approx((0.00154, 0.99846), abs=1e-5)


def test_invalid_drill_counts_are_rejected() -> None:
    for failed in (-1, 11):
        with pytest.raises(ValueError, match="of 10 drills failed"):
            coverage(10, failed)
