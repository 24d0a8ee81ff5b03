"""Measuring packet loss, attributing it to a controller, and deciding whether that controller can leave."""

from __future__ import annotations

import random
from collections.abc import Mapping
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as some

from fournines.services.supervision.onhost.outlier_rule import (
    SPEEDUP,
    LossWindow,
    PeerReport,
    can_leave,
    can_shed_load,
    needed,
    outlier,
    ping_speedup,
    recovered,
)

LIMIT = 0.15
Shares = Mapping[str, float | None]


def test_no_loss_while_every_ping_is_answered() -> None:
    lost = LossWindow(window=25, min_samples=10)
    for _ in range(100):
        lost.record_reply(lost.ping())
    assert lost.share() == 0


def test_loss_is_the_share_of_unanswered_pings_before_the_last_reply() -> None:
    lost = LossWindow(window=20, min_samples=10)
    for number in range(60):
        lost.ping()
        if number % 4:
            lost.record_reply(number)
    assert lost.share() == pytest.approx(0.25)


def test_a_late_reply_is_not_loss() -> None:
    lost = LossWindow(window=25, min_samples=10)
    numbers = [lost.ping() for _ in range(25)]
    for number in [*numbers[5:], *numbers[:5]]:
        lost.record_reply(number)
    assert lost.share() == 0


def test_an_unresponsive_peer_shows_no_loss() -> None:
    lost = LossWindow(window=25, min_samples=10)
    for _ in range(30):
        lost.record_reply(lost.ping())
    for _ in range(200):
        lost.ping()
    assert lost.share() == 0


def test_a_reset_discards_earlier_pings() -> None:
    lost = LossWindow(window=25, min_samples=10)
    for _ in range(30):
        lost.record_reply(lost.ping())
    for _ in range(200):
        lost.ping()
    lost.reset(lost.sent)
    lost.record_reply(lost.ping())
    assert lost.share() is None
    for _ in range(10):
        lost.record_reply(lost.ping())
    assert lost.share() == 0


def test_loss_is_unknown_with_too_few_samples() -> None:
    lost = LossWindow(window=25, min_samples=10)
    for _ in range(9):
        lost.record_reply(lost.ping())
    assert lost.share() is None
    lost.record_reply(lost.ping())
    assert lost.share() == 0


def test_unsolicited_replies_are_ignored() -> None:
    lost = LossWindow(window=5, min_samples=1)
    lost.ping()
    for number in (-1, 1, 10**9):
        lost.record_reply(number)
    assert lost.share() is None
    lost.record_reply(0)
    assert lost.share() == 0


def test_a_duplicate_reply_counts_once() -> None:
    lost = LossWindow(window=25, min_samples=10)
    for number in range(20):
        lost.ping()
        if number % 2:
            lost.record_reply(number)
            lost.record_reply(number)
    assert lost.share() == pytest.approx(0.5)


@given(some.integers(0, 2**32), some.floats(0.05, 0.6))
def test_measured_loss_matches_actual_loss(seed: int, share: float) -> None:
    chance, lost = random.Random(seed), LossWindow(window=2000, min_samples=10)
    for _ in range(2000):
        number = lost.ping()
        if chance.random() >= share:
            lost.record_reply(number)
    assert lost.share() == pytest.approx(share, abs=0.07)


def report(shares: Shares, out: bool = False, full: bool = False, busy: bool = False) -> PeerReport:
    return PeerReport(shares, out, full, busy)


def test_only_the_controller_with_loss_to_all_peers_is_ejected() -> None:
    lossy, healthy = {"c2": 0.3, "c3": 0.28}, {"c1": 0.3, "c3": 0.0}
    third: Shares = {"c1": 0.31, "c2": 0.0}
    assert outlier(lossy, {"c2": report(healthy), "c3": report(third)}, LIMIT)
    assert not outlier(healthy, {"c1": report(lossy), "c3": report(third)}, LIMIT)
    assert not outlier(third, {"c1": report(lossy), "c2": report(healthy)}, LIMIT)


@pytest.mark.parametrize(
    ("shares", "reports"),
    [
        pytest.param({"c2": 0.3, "c3": 0.0}, {"c2": {"c3": 0.0}, "c3": {"c2": 0.0}}, id="one bad link"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": 0.3}, "c3": {"c2": 0.3}}, id="the network is bad"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": 0.1}, "c3": {"c2": 0.1}}, id="the others lose some too"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": None}, "c3": {"c2": None}}, id="the others have no data"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": 0.0}}, id="one peer is unresponsive"),
        pytest.param({"c2": 0.3, "c3": None}, {"c2": {"c3": 0.0}, "c3": {"c2": 0.0}}, id="one link has no data"),
        pytest.param({"c2": 0.1, "c3": 0.1}, {"c2": {"c3": 0.0}, "c3": {"c2": 0.0}}, id="loss below the limit"),
        pytest.param({}, {}, id="no peer responds"),
    ],
)
def test_no_ejection_unless_the_loss_is_attributable(shares: Shares, reports: Mapping[str, Shares]) -> None:
    assert not outlier(shares, {peer: report(each) for peer, each in reports.items()}, LIMIT)


@pytest.mark.parametrize(
    ("shares", "reports", "times"),
    [
        pytest.param({"c2": 0.0, "c3": 0.0}, {"c2": report({}), "c3": report({})}, 1, id="no loss"),
        pytest.param({"c2": 0.04, "c3": 0.0}, {"c2": report({}), "c3": report({})}, SPEEDUP, id="one lost ping"),
        pytest.param({"c2": 0.3, "c3": 0.0}, {"c2": report({}, out=True), "c3": report({})}, 1, id="ejected peer"),
        pytest.param({"c2": None, "c3": 0.0}, {"c3": report({})}, 1, id="unresponsive peer"),
    ],
)
def test_pings_speed_up_on_loss_to_a_peer_in_service(
    shares: Shares, reports: Mapping[str, PeerReport], times: int
) -> None:
    assert ping_speedup(shares, reports) == times


def test_no_second_controller_is_ejected() -> None:
    reports = {"c2": report({"c1": 0.3, "c3": 0.3}, out=True), "c3": report({"c1": 0.3, "c2": 0.3})}
    assert not outlier({"c2": 0.3, "c3": 0.3}, reports, LIMIT)


def test_a_controller_is_needed_while_the_database_waits_for_it() -> None:
    shares: Shares = {"c2": 0.4, "c3": 0.4}
    reports = {"c2": report({"c3": 0}), "c3": report({"c2": 0})}
    assert (outlier(shares, reports, 0.15), can_leave(reports, shares), needed(reports, shares)) == (True, True, False)
    reports["c3"] = replace(reports["c3"], member_missing=True)
    assert (outlier(shares, reports, 0.15), can_leave(reports, shares), needed(reports, shares)) == (False, False, True)


def test_no_ejection_that_would_break_the_majority() -> None:
    """Of five, two are dead, and one of the three others loses packets."""
    lossy: Shares = {"c2": 0.3, "c3": 0.3, "c4": None, "c5": None}
    healthy = {"c1": 0.3, "c2": 0.0, "c3": 0.0}
    assert not outlier(lossy, {"c2": report(healthy), "c3": report(healthy)}, LIMIT)
    assert outlier({**lossy, "c4": 0.3}, {peer: report({**healthy, "c4": 0.0}) for peer in ("c2", "c3", "c4")}, LIMIT)


@pytest.mark.parametrize(
    ("serving", "out", "wanted"),
    [
        pytest.param(["c2", "c3"], [], False, id="the others are enough"),
        pytest.param(["c2"], [], True, id="one of them has failed"),
        pytest.param(["c2"], ["c3"], True, id="one of them is ejected or booting"),
        pytest.param([], ["c2"], False, id="no majority even with it"),
        pytest.param([], [], False, id="no peer responds"),
    ],
)
def test_an_ejected_controller_is_needed_if_it_completes_a_majority(
    serving: list[str], out: list[str], wanted: bool
) -> None:
    reports = {peer: report({}, out=peer in out) for peer in serving + out}
    assert needed(reports, {"c2": 0.3, "c3": None}) is wanted


@given(
    some.lists(some.lists(some.one_of(some.none(), some.floats(0, 1)), min_size=3, max_size=3), min_size=3, max_size=3)
)
def test_of_three_at_most_one_leaves_at_a_time(matrix: list[list[float | None]]) -> None:
    """For any loss rates on which both ends of a link agree, as they do: a ping and its reply go both ways."""
    names = ("c1", "c2", "c3")
    every = {
        me: {other: matrix[min(i, j)][max(i, j)] for j, other in enumerate(names) if j != i}
        for i, me in enumerate(names)
    }
    leaving = [
        me for me in names if outlier(every[me], {peer: report(every[peer]) for peer in names if peer != me}, LIMIT)
    ]
    assert len(leaving) <= 1


@pytest.mark.parametrize(
    ("others", "out", "full", "leaves"),
    [
        pytest.param(2, 0, 0, True, id="the others have space"),
        pytest.param(2, 0, 1, False, id="one of them is full too"),
        pytest.param(2, 0, 2, False, id="all share one disk"),
        pytest.param(2, 1, 0, False, id="one of them is ejected or booting"),
        pytest.param(1, 0, 0, False, id="one of them is unresponsive"),
        pytest.param(4, 0, 1, True, id="of five, two are full"),
        pytest.param(4, 1, 1, False, id="of five, two are full and one is out"),
    ],
)
def test_a_full_controller_can_leave_if_a_majority_has_space(others: int, out: int, full: int, leaves: bool) -> None:
    reports = {f"c{number}": report({}, out=number < out, full=out <= number < out + full) for number in range(others)}
    shares = dict.fromkeys([f"c{number}" for number in range(max(2, others))])
    assert can_leave(reports, shares) is leaves


@pytest.mark.parametrize(
    ("other", "refuses"),
    [(report({}), True), (report({}, busy=True), False), (report({}, full=True), False), (report({}, out=True), False)],
)
def test_shedding_load_needs_a_healthy_idle_majority(other: PeerReport, refuses: bool) -> None:
    reports = {"c2": report({}), "c3": other}
    assert can_shed_load(reports, dict.fromkeys(reports)) is refuses


def test_recovery_needs_almost_no_loss() -> None:
    assert recovered({"c2": 0.0, "c3": None}, LIMIT)
    assert not recovered({"c2": 0.0, "c3": 0.05}, LIMIT)
    assert not recovered({"c2": None, "c3": None}, LIMIT)
