"""P(SLO met) against simulated years, closed forms and a table of reference values."""

from __future__ import annotations

import math

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.design.faulttree.downtime import simulate
from fournines.design.faulttree.streams import Exponential, Fixed, Stream
from fournines.report.posterior.takeovers import beta
from fournines.report.posterior.years import Outages, within

REFERENCE = {10: 0.43, 30: 0.70, 100: 0.89, 300: 0.96, 1000: 0.99}
"""Drills of a class without a failure -> reference P(SLO met) in a simulated year of 41 events."""
CLASSES = (24, 12, 5)
"""Events a year in each class; a failover costs 30 s, a failed one an hour. The reference values come without a model,
so these parameters were fitted to reproduce them. They are a fit, not an independent source."""


def one(*specs: tuple[float, float, bool]) -> list[Outages]:
    return [Outages(np.array([per_year]), np.array([mean]), exponential) for per_year, mean, exponential in specs]


def probability(budget_s: float, *specs: tuple[float, float, bool]) -> float:
    return float(within(one(*specs), budget_s, 1)[0])


STREAMS = st.lists(
    st.tuples(st.floats(0, 40), st.floats(0, 5000), st.booleans()),
    max_size=4,
)


@pytest.mark.parametrize("budget", [300.0, 3153.6, 31536.0])
def test_matches_simulated_years(budget: float) -> None:
    specs = [(0.4, 3600.0, True), (12.0, 6.2, False), (0.3, 1800.0, True), (33.0, 1.5, False), (9.0, 53.0, False)]
    streams = [Stream(str(n), rate, mean, Exponential() if e else Fixed()) for n, (rate, mean, e) in enumerate(specs)]
    low, high = simulate(streams, budget, years=400_000, seed=3).interval_95
    assert low - 0.002 < probability(budget, *specs) < high + 0.002


def test_a_zero_budget_allows_no_outage() -> None:
    assert probability(0, (0.5, 10, True), (2.0, 0, False), (0.25, 3, False)) == pytest.approx(math.exp(-0.75))


def test_an_outage_longer_than_the_budget_must_not_occur() -> None:
    assert probability(100, (0.7, 1e9, False)) == pytest.approx(math.exp(-0.7), abs=1e-6)
    assert probability(100, (0.7, 1e9, True)) == pytest.approx(math.exp(-0.7), abs=1e-6)


def test_matches_a_closed_form_for_fixed_durations() -> None:
    """Two outages fit in the budget, three do not."""
    expected = math.exp(-1.5) * (1 + 1.5 + 1.5**2 / 2)
    assert probability(1000, (1.5, 400, False)) == pytest.approx(expected, abs=1e-6)


def test_no_sources_no_downtime() -> None:
    assert within([], 100, 3).tolist() == pytest.approx([1, 1, 1])


@given(STREAMS, st.floats(0, 1e5), st.floats(0, 1e5))
@settings(max_examples=50)
def test_a_larger_budget_is_not_harder_to_meet(specs: list[tuple[float, float, bool]], a: float, b: float) -> None:
    tight, wide = sorted((a, b))
    # The grid grows with the budget, so a failover that just fits may be split with a grid point beyond it.
    blur = max((mean for _, mean, exponential in specs if not exponential), default=0.0)
    wide = max(wide, tight * 1.01 + blur)
    assert 0 <= probability(tight, *specs) <= probability(wide, *specs) + 2e-3


@given(STREAMS, st.floats(1, 1e5), st.floats(0, 5), st.floats(1, 5000))
@settings(max_examples=50)
def test_another_outage_source_never_raises_the_probability(
    specs: list[tuple[float, float, bool]], budget: float, rate: float, mean: float
) -> None:
    assert probability(budget, *specs, (rate, mean, True)) <= probability(budget, *specs) + 1e-6


def test_a_negative_budget_is_refused() -> None:
    with pytest.raises(ValueError, match="budget of -1"):
        within([], -1, 1)


@pytest.mark.parametrize("drills", REFERENCE)
def test_no_failed_failover_in_41_is_a_closed_form(drills: int) -> None:
    """E[c^41] of Beta(n + 1/2, 1/2), by draws and by the beta function."""
    closed = math.exp(
        math.lgamma(drills + 41.5) - math.lgamma(drills + 42) - math.lgamma(drills + 0.5) + math.lgamma(drills + 1)
    )
    assert float(np.mean(beta(drills, 0, 20_000, 1, "a") ** 41)) == pytest.approx(closed, abs=0.01)


@pytest.mark.parametrize(("drills", "met"), REFERENCE.items())
def test_matches_the_reference_values(drills: int, met: float) -> None:
    """Here the number of events is Poisson, not exactly 41, which makes bad years slightly more likely."""
    worlds, sources = 3000, list[Outages]()
    for events in CLASSES:
        coverage = beta(drills, 0, worlds, 5, str(events))
        seconds, repair = np.full(worlds, 30.0), np.full(worlds, 3600.0)
        sources.append(Outages(events * coverage, seconds, False))
        # A failed failover costs the failover time too.
        sources.append(Outages(events * (1 - coverage), seconds + repair, True))
    assert float(within(sources, 3153.6, worlds).mean()) == pytest.approx(met, abs=0.02)
