"""Matching drills to takeovers, and the resulting coverage and durations."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest
from drilled_clouds import CONTROLLERS, campaign, observation, takeover
from hypothesis import given, settings
from hypothesis import strategies as st

from fournines.design.faulttree.coverage import coverage
from fournines.report.posterior.figure import Figure
from fournines.report.posterior.observation import Observation
from fournines.report.posterior.takeovers import assumed, beta, evidence_for
from fournines.report.posterior.trial import Tally, Trial, trials

ASSUMED = (0.99, 0.9, 0.999)
COUNTS = st.integers(0, 60)


def drawn(observations: list[Observation], **more: Any) -> np.ndarray[Any, np.dtype[np.float64]]:
    return evidence_for(takeover(**more), trials(observations)).coverage(ASSUMED, 500, 1)


@pytest.mark.parametrize(("worked", "failed"), [(0, 0), (10, 0), (100, 1), (7, 3)])
def test_draws_follow_the_exact_posterior(worked: int, failed: int) -> None:
    exact = coverage(worked + failed, failed)
    found = Figure.of(beta(worked, failed, 40_000, 1, "a"))
    assert found.mean == pytest.approx(exact.mean, abs=0.005)
    assert (found.low, found.high) == pytest.approx((exact.low, exact.high), abs=0.01)


@given(worked=COUNTS, failed=COUNTS, more=st.integers(1, 9))
@settings(max_examples=50)
def test_more_successes_lower_no_draw_and_more_failures_raise_none(worked: int, failed: int, more: int) -> None:
    before = beta(worked, failed, 200, 1, "a")
    assert (beta(worked + more, failed, 200, 1, "a") >= before).all()
    assert (beta(worked, failed + more, 200, 1, "a") <= before).all()
    assert coverage(worked + failed + more, failed).mean >= coverage(worked + failed, failed).mean


@given(worked=st.integers(1, 20), failed=st.integers(0, 5), unknown=st.integers(1, 20))
@settings(max_examples=30)
def test_an_unknown_drill_changes_nothing(worked: int, failed: int, unknown: int) -> None:
    before, after = (drawn(campaign(worked, failed, number)) for number in (0, unknown))
    assert (before == after).all()


def test_a_drill_is_one_trial_with_any_number_of_probes() -> None:
    observations = [
        observation(1, True, probe="token"),
        observation(1, None, probe="read"),
        observation(1, True, probe="write"),
    ]
    (trial,) = trials(observations)
    assert trial.recovered is None
    assert Trial((*observations, observation(1, False, probe="s3-get"))).recovered is False
    assert Tally.of(trials([observation(1, probe=name) for name in ("token", "read")])) == Tally(1, 0, 0)


def test_the_reason_comes_from_the_probes_with_an_unknown_result() -> None:
    (trial,) = trials(
        [observation(1, True), observation(1, None, why="void: a stall"), observation(1, None, why="void: a stall")]
    )
    assert trial.why == "void: a stall"


@pytest.mark.parametrize(
    ("service", "what", "more"),
    [
        ("galera", "hosts", {}),
        ("haproxy", "daemons", {}),
        ("haproxy", "hosts", {"members": frozenset({"x1", "x2"})}),
        ("haproxy", "hosts", {"members": frozenset({"c1"})}),
    ],
)
def test_a_vip_drill_does_not_exercise_other_takeovers(service: str, what: str, more: dict[str, Any]) -> None:
    assert evidence_for(takeover(service, what, **more), trials(campaign(5))).assumed


def test_any_member_counts_if_each_loss_causes_an_outage() -> None:
    found = evidence_for(takeover("rabbitmq", each=True), trials(campaign(5, target="c2", hosts=("c2",))))
    assert not found.assumed
    assert evidence_for(takeover("haproxy"), trials(campaign(5, target="c2", hosts=("c2",)))).assumed


def test_a_killed_daemon_exercises_only_the_daemon_takeover() -> None:
    killed = trials(campaign(5, fault="writer-kill", target="writer", silences=False, stops="galera"))
    assert not evidence_for(takeover("galera", "daemons"), killed).assumed
    assert evidence_for(takeover("galera", "hosts"), killed).assumed


def test_a_drill_without_a_possible_failover_exercises_nothing() -> None:
    assert evidence_for(takeover(), trials(campaign(5, blocks=True))).assumed
    assert evidence_for(takeover(), trials(campaign(5, hosts=tuple(sorted(CONTROLLERS))))).assumed


def test_only_unknown_drills_leave_the_assumption() -> None:
    found = evidence_for(takeover(), trials(campaign(0, 0, 3)))
    assert found.assumed
    assert len(found.classes) == 1


def test_two_classes_are_not_pooled() -> None:
    loss, isolation = campaign(100), campaign(0, 10, first=200, fault="host-isolate")
    found = drawn([*loss, *isolation])
    own = [coverage(100).mean, coverage(10, 10).mean]
    assert float(found.mean()) == pytest.approx(float(np.mean(own)), abs=0.01)
    assert float(found.mean()) < coverage(110, 10).mean


def test_an_assumption_has_its_mean_and_its_low_end() -> None:
    found = Figure.of(assumed(ASSUMED, 40_000, 1))
    assert found.mean == pytest.approx(0.99, abs=0.001)
    assert found.low == pytest.approx(0.9, abs=0.005)
    assert set(assumed((0.97, 0.97, 0.97), 3, 1)) == {0.97}


def test_coverage_is_zero_without_automatic_failover() -> None:
    assert set(drawn([], coverage=0.0)) == {0.0}
    assert float(drawn(campaign(100), coverage=0.0).mean()) > 0.99, "unless drills show otherwise"


def test_durations_are_the_measurements_plus_the_bound_once() -> None:
    undrilled = evidence_for(takeover(), []).seconds("token", 100, 1)
    assert undrilled == pytest.approx(np.full(100, 6.0))
    drilled = evidence_for(takeover(), trials(campaign(99, upper=2.0))).seconds("token", 4000, 1)
    assert float(drilled.mean()) == pytest.approx(2 + 4 / 100, abs=0.01)
    assert drilled.min() >= 2
    assert drilled.max() <= 6


def test_the_worst_probe_is_charged_and_an_unknown_one_excludes_the_drill() -> None:
    observations = [
        observation(1, upper=3.0),
        observation(1, upper=5.0, probe="other"),
        observation(2, upper=4.0),
        observation(2, upper=None, probe="x"),
    ]
    found = evidence_for(takeover(seconds=5.0), trials(observations)).seconds("token", 50, 1)
    assert found == pytest.approx(np.full(50, 5.0)), "the second drill is excluded"


def test_failed_failovers_are_excluded_from_durations() -> None:
    found = evidence_for(takeover(), trials(campaign(0, 5, upper=90.0))).seconds("token", 50, 1)
    assert found == pytest.approx(np.full(50, 6.0))
