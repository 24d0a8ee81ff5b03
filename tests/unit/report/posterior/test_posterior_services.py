"""P(SLO met) of a service: how drills and rates move it, and its sensitivity."""

from __future__ import annotations

import json
from typing import Any

import pytest
from drilled_clouds import campaign, design, model, takeover
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.design.faulttree.streams import Stream
from fournines.design.predict.rates import defaults
from fournines.report.posterior.event_rates import Counted
from fournines.report.posterior.model import Cut
from fournines.report.posterior.observation import Observation
from fournines.report.posterior.posterior import Posterior, posterior
from fournines.report.posterior.services import Service

HOST = {"hardware": 0.25, "system": 0.75}
PAIR = Cut(("host c1", "host c2"), 2e-6, (HOST, HOST), frozenset({"c1", "c2"}), frozenset(), True)
PAIRS = (Stream("too few parts are up", 0.3, 1800.0),)
"""The outages from two hosts being down at once."""


def all_of(observations: list[Observation], worlds: int = 200, **more: Any) -> Posterior:
    own = more.pop("own", model([takeover(), takeover("galera", seconds=4.0)], [PAIR], outages=PAIRS))
    return posterior(observations, design(own), defaults(), worlds=worlds, **more)


def token(observations: list[Observation], **more: Any) -> Service:
    (found,) = all_of(observations, **more).services
    return found


@given(worked=st.integers(1, 40), failed=st.integers(0, 5), more=st.integers(1, 40))
@settings(max_examples=15)
def test_successes_raise_and_failures_lower_the_probability(worked: int, failed: int, more: int) -> None:
    now = token(campaign(worked, failed)).met
    assert token(campaign(worked + more, failed)).met.mean >= now.mean - 1e-3
    assert token(campaign(worked, failed + more)).met.mean <= now.mean + 1e-3
    assert 0 <= now.low <= now.mean <= now.high <= 1


def test_unknown_results_do_not_change_the_probability() -> None:
    assert token(campaign(20, 1)).met == token(campaign(20, 1, 30)).met


@given(tight=st.floats(60, 1e5), more=st.floats(10, 1e5))
@settings(max_examples=15)
def test_a_larger_budget_is_not_harder_to_meet(tight: float, more: float) -> None:
    found = [
        token(campaign(20), own=model([takeover()], [PAIR], budget_s=budget, outages=PAIRS)).met
        for budget in (tight, tight + more)
    ]
    assert found[0].mean <= found[1].mean + 2e-3
    assert found[0].low <= found[1].low + 2e-3


def test_results_are_reproducible_and_depend_on_the_seed() -> None:
    once, again, other = (json.dumps(all_of(campaign(9, 1), seed=seed).as_json()) for seed in (1, 1, 2))
    assert once == again
    assert once != other


def test_the_order_of_observations_is_irrelevant() -> None:
    observations = [*campaign(9, 1), *campaign(5, first=50, target="writer")]
    assert all_of(observations).as_json() == all_of(observations[::-1]).as_json()


def test_undrilled_takeovers_are_marked_as_assumed() -> None:
    found = token(campaign(100))
    assert found.undrilled == ("galera, lost hosts",)
    assumed = {each.name for each in found.influences if each.assumed}
    assert assumed == {"coverage of galera, lost hosts", "seconds of galera, lost hosts"}
    assert sum(each.share for each in found.influences) == pytest.approx(1)
    assert [each.share for each in found.influences] == sorted((each.share for each in found.influences), reverse=True)


def test_the_largest_uncertainty_comes_first() -> None:
    observations = [*campaign(1000), *campaign(1, first=2000, target="writer")]
    assert token(observations).influences[0].name == "coverage of galera, lost hosts"


def test_few_successes_stay_below_the_prior_and_many_exceed_it() -> None:
    few, many = (token([*campaign(n), *campaign(n, first=5000, target="writer")]) for n in (3, 100))
    assert few.met.mean < few.met_assumed < many.met.mean
    assert few.met_assumed == many.met_assumed


def test_without_uncertainty_the_interval_has_no_width() -> None:
    found = token([], own=model(outages=PAIRS))
    assert found.met.low == pytest.approx(found.met.high, abs=1e-12)
    assert found.influences == ()
    assert found.minutes.mean == pytest.approx(9)


def test_observed_failure_counts_change_the_downtime() -> None:
    calm = {"hardware": Counted(1, 50), "system": Counted(1, 50)}
    wild = {"hardware": Counted(500, 50), "system": Counted(500, 50)}
    observations = campaign(50)
    few, usual, many = (token(observations, counted=each).minutes.mean for each in (calm, {}, wild))
    assert few < usual < many


def test_two_host_cut_sets_scale_with_the_square_of_the_rate() -> None:
    twice = {"hardware": Counted(2_000_000, 1_000_000), "system": Counted(6_055_999, 1_000_000)}
    found = token([], own=model(cuts=[PAIR], outages=PAIRS), counted=twice)
    assert found.minutes.mean == pytest.approx(4 * 9, rel=0.01)


def test_figures_use_one_configuration_and_fidelity() -> None:
    old = campaign(500, first=1, configuration="a")
    new = campaign(3, first=900, configuration="b")
    assert all_of([*old, *new]).services == all_of(new).services
    found = all_of([*old, *new], configuration="a")
    assert (found.configuration, found.services) == ("a", all_of(old).services)
    assert len(found.classes) == 2, "all classes are listed"
    assert all_of([*old, *new], configuration="c").services == all_of([]).services


def test_figures_use_one_connection_mode() -> None:
    fresh, kept = campaign(500, first=1), campaign(3, first=900, connections="kept")
    found = all_of([*fresh, *kept])
    assert (found.connections, found.services) == ("kept", all_of(kept).services)
    assert len(found.classes) == 2, "both classes are listed"


def test_null_drills_are_not_tallied() -> None:
    found = all_of([*campaign(2), *campaign(7, first=50, fault="null", letter="-", hosts=(), silences=False)])
    assert (found.tally.worked, found.tally.failed, found.tally.unknown) == (2, 0, 0)


def test_without_drills_the_posterior_is_the_prior() -> None:
    found = all_of([])
    (own,) = found.services
    assert own.met.mean == pytest.approx(own.met_assumed, abs=1e-3)
    assert (found.fidelity, found.cuts[0].assumed) == ("", True)
