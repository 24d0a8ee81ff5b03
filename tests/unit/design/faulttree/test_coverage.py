from __future__ import annotations

import math

import numpy as np
import pytest

from fournines.design.faulttree.beta import beta_cdf, beta_quantile
from fournines.design.faulttree.coverage import FailoverClass, coverage, p_slo_met

REFERENCE = {10: 0.43, 30: 0.70, 100: 0.89, 300: 0.96, 1000: 0.99}
"""Drills per class, none failed -> P(SLO met) for a year with 41 failovers and a budget of 52.56 min.

The model behind these figures is unknown. The parameters of `year` are a fit to them, and not the only one: two classes
of 21 and 20 failovers with 28 min left round to the same values.
"""
LEFT_S = 3153.6 - 41 * 30
"""The budget that remains after 30 s for each failover."""


def year(drills: int, failed: int = 0) -> float:
    return p_slo_met([FailoverClass(events, drills, failed) for events in (24, 12, 5)], LEFT_S, 3600)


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


@pytest.mark.parametrize(("drills", "met"), REFERENCE.items())
def test_fitted_model_matches_the_reference_figures(drills: int, met: float) -> None:
    assert year(drills) == pytest.approx(met, abs=0.005)


def test_simpler_models_miss_the_reference_figures() -> None:
    strict = {drills: p_slo_met([FailoverClass(41, drills)], 0, 3600) for drills in REFERENCE}
    point = {drills: coverage(drills).mean ** 41 for drills in REFERENCE}
    for model in (strict, point):
        assert max(abs(model[drills] - met) for drills, met in REFERENCE.items()) > 0.04
    # E[c^41] under Beta(n + 1/2, 1/2).
    exact = math.exp(math.lgamma(51.5) - math.lgamma(52) - math.lgamma(10.5) + math.lgamma(11))
    assert strict[10] == pytest.approx(exact)


def test_p_slo_met_matches_monte_carlo() -> None:
    rng, samples = np.random.default_rng(2), 400_000
    failures = sum(rng.binomial(events, rng.beta(2.5, 28.5, samples)) for events in (24, 12, 5))
    took = 3600 * rng.standard_gamma(failures)
    assert year(30, 2) == pytest.approx(float(np.mean(took <= LEFT_S)), abs=0.004)


def test_p_slo_met_edge_cases() -> None:
    drilled = [FailoverClass(41, 10)]
    assert p_slo_met(drilled, -1, 3600) == 0
    assert p_slo_met(drilled, 1e9, 3600) == pytest.approx(1)
    assert p_slo_met([], 0, 3600) == 1
    assert p_slo_met([FailoverClass(5000, 10)], 1e9, 3600) == pytest.approx(1)
    assert year(1000, 0) > year(1000, 1) > year(1000, 5)


def test_invalid_drill_counts_are_rejected() -> None:
    for failed in (-1, 11):
        with pytest.raises(ValueError, match="of 10 drills failed"):
            coverage(10, failed)
    with pytest.raises(ValueError, match="-1 events"):
        FailoverClass(-1, 10)
