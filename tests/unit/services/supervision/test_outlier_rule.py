"""Who loses packets, by what everybody counts, and who can be spared."""

from __future__ import annotations

import random
from collections.abc import Mapping
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as some

from fournines.services.supervision.onhost.outlier_rule import (
    OFTENER,
    Lost,
    Told,
    haste,
    needed,
    outlier,
    recovered,
    relieved,
    spared,
)

LIMIT = 0.15
Shares = Mapping[str, float | None]


def test_nothing_is_lost_while_every_question_is_answered() -> None:
    lost = Lost(window=25, least=10)
    for _ in range(100):
        lost.answer(lost.ask())
    assert lost.share() == 0


def test_the_share_of_unanswered_questions_before_the_last_answer() -> None:
    lost = Lost(window=20, least=10)
    for number in range(60):
        lost.ask()
        if number % 4:
            lost.answer(number)
    assert lost.share() == pytest.approx(0.25)


def test_an_answer_that_comes_late_was_not_lost() -> None:
    lost = Lost(window=25, least=10)
    numbers = [lost.ask() for _ in range(25)]
    for number in [*numbers[5:], *numbers[:5]]:
        lost.answer(number)
    assert lost.share() == 0


def test_a_peer_that_is_silent_has_lost_nothing() -> None:
    lost = Lost(window=25, least=10)
    for _ in range(30):
        lost.answer(lost.ask())
    for _ in range(200):
        lost.ask()
    assert lost.share() == 0


def test_what_was_before_a_long_silence_does_not_count() -> None:
    lost = Lost(window=25, least=10)
    for _ in range(30):
        lost.answer(lost.ask())
    for _ in range(200):
        lost.ask()
    lost.begin(lost.asked)
    lost.answer(lost.ask())
    assert lost.share() is None
    for _ in range(10):
        lost.answer(lost.ask())
    assert lost.share() == 0


def test_little_is_not_judged() -> None:
    lost = Lost(window=25, least=10)
    for _ in range(9):
        lost.answer(lost.ask())
    assert lost.share() is None
    lost.answer(lost.ask())
    assert lost.share() == 0


def test_answers_that_nobody_asked_for_are_none() -> None:
    lost = Lost(window=5, least=1)
    lost.ask()
    for number in (-1, 1, 10**9):
        lost.answer(number)
    assert lost.share() is None
    lost.answer(0)
    assert lost.share() == 0


def test_an_answer_that_comes_twice_counts_once() -> None:
    lost = Lost(window=25, least=10)
    for number in range(20):
        lost.ask()
        if number % 2:
            lost.answer(number)
            lost.answer(number)
    assert lost.share() == pytest.approx(0.5)


@given(some.integers(0, 2**32), some.floats(0.05, 0.6))
def test_the_share_is_what_the_network_loses(seed: int, share: float) -> None:
    chance, lost = random.Random(seed), Lost(window=2000, least=10)
    for _ in range(2000):
        number = lost.ask()
        if chance.random() >= share:
            lost.answer(number)
    assert lost.share() == pytest.approx(share, abs=0.07)


def said(shares: Shares, out: bool = False, full: bool = False, busy: bool = False) -> Told:
    return Told(shares, out, full, busy)


def test_one_that_loses_packets_to_all_others_leaves_and_they_stay() -> None:
    sick, well = {"c2": 0.3, "c3": 0.28}, {"c1": 0.3, "c3": 0.0}
    third: Shares = {"c1": 0.31, "c2": 0.0}
    assert outlier(sick, {"c2": said(well), "c3": said(third)}, LIMIT)
    assert not outlier(well, {"c1": said(sick), "c3": said(third)}, LIMIT)
    assert not outlier(third, {"c1": said(sick), "c2": said(well)}, LIMIT)


@pytest.mark.parametrize(
    ("shares", "told"),
    [
        pytest.param({"c2": 0.3, "c3": 0.0}, {"c2": {"c3": 0.0}, "c3": {"c2": 0.0}}, id="one bad link"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": 0.3}, "c3": {"c2": 0.3}}, id="the network is bad"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": 0.1}, "c3": {"c2": 0.1}}, id="the others lose some too"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": None}, "c3": {"c2": None}}, id="the others do not know"),
        pytest.param({"c2": 0.3, "c3": 0.3}, {"c2": {"c3": 0.0}}, id="one of them is silent"),
        pytest.param({"c2": 0.3, "c3": None}, {"c2": {"c3": 0.0}, "c3": {"c2": 0.0}}, id="one link is not known"),
        pytest.param({"c2": 0.1, "c3": 0.1}, {"c2": {"c3": 0.0}, "c3": {"c2": 0.0}}, id="little is lost"),
        pytest.param({}, {}, id="nobody answers"),
    ],
)
def test_it_stays(shares: Shares, told: Mapping[str, Shares]) -> None:
    assert not outlier(shares, {peer: said(each) for peer, each in told.items()}, LIMIT)


@pytest.mark.parametrize(
    ("shares", "told", "times"),
    [
        pytest.param({"c2": 0.0, "c3": 0.0}, {"c2": said({}), "c3": said({})}, 1, id="nothing is lost"),
        pytest.param({"c2": 0.04, "c3": 0.0}, {"c2": said({}), "c3": said({})}, OFTENER, id="one question"),
        pytest.param({"c2": 0.3, "c3": 0.0}, {"c2": said({}, out=True), "c3": said({})}, 1, id="that one has left"),
        pytest.param({"c2": None, "c3": 0.0}, {"c3": said({})}, 1, id="that one is silent"),
    ],
)
def test_it_asks_faster_while_there_is_something_to_decide(
    shares: Shares, told: Mapping[str, Told], times: int
) -> None:
    assert haste(shares, told) == times


def test_nobody_leaves_where_another_one_has() -> None:
    told = {"c2": said({"c1": 0.3, "c3": 0.3}, out=True), "c3": said({"c1": 0.3, "c2": 0.3})}
    assert not outlier({"c2": 0.3, "c3": 0.3}, told, LIMIT)


def test_one_whose_database_the_others_wait_for_returns_and_stays() -> None:
    shares: Shares = {"c2": 0.4, "c3": 0.4}
    told = {"c2": said({"c3": 0}), "c3": said({"c2": 0})}
    assert (outlier(shares, told, 0.15), spared(told, shares), needed(told, shares)) == (True, True, False)
    told["c3"] = replace(told["c3"], misses=True)
    assert (outlier(shares, told, 0.15), spared(told, shares), needed(told, shares)) == (False, False, True)


def test_nobody_leaves_whom_the_majority_needs() -> None:
    """Of five, two are dead, and one of the three others loses packets."""
    sick: Shares = {"c2": 0.3, "c3": 0.3, "c4": None, "c5": None}
    well = {"c1": 0.3, "c2": 0.0, "c3": 0.0}
    assert not outlier(sick, {"c2": said(well), "c3": said(well)}, LIMIT)
    assert outlier({**sick, "c4": 0.3}, {peer: said({**well, "c4": 0.0}) for peer in ("c2", "c3", "c4")}, LIMIT)


@pytest.mark.parametrize(
    ("serving", "out", "wanted"),
    [
        pytest.param(["c2", "c3"], [], False, id="the others are enough"),
        pytest.param(["c2"], [], True, id="one of them has failed"),
        pytest.param(["c2"], ["c3"], True, id="one of them is out too, or starts"),
        pytest.param([], ["c2"], False, id="it would be alone"),
        pytest.param([], [], False, id="it hears nobody"),
    ],
)
def test_who_is_out_is_needed_when_it_makes_a_majority(serving: list[str], out: list[str], wanted: bool) -> None:
    told = {peer: said({}, out=peer in out) for peer in serving + out}
    assert needed(told, {"c2": 0.3, "c3": None}) is wanted


@given(
    some.lists(some.lists(some.one_of(some.none(), some.floats(0, 1)), min_size=3, max_size=3), min_size=3, max_size=3)
)
def test_of_three_at_most_one_leaves_at_a_time(matrix: list[list[float | None]]) -> None:
    """Whatever they count, where each link's two ends agree, as they do: a question and its answer go both ways."""
    names = ("c1", "c2", "c3")
    every = {
        me: {other: matrix[min(i, j)][max(i, j)] for j, other in enumerate(names) if j != i}
        for i, me in enumerate(names)
    }
    leaving = [
        me for me in names if outlier(every[me], {peer: said(every[peer]) for peer in names if peer != me}, LIMIT)
    ]
    assert len(leaving) <= 1


@pytest.mark.parametrize(
    ("others", "out", "full", "leaves"),
    [
        pytest.param(2, 0, 0, True, id="the others have room"),
        pytest.param(2, 0, 1, False, id="one of them has none either"),
        pytest.param(2, 0, 2, False, id="all have one disk"),
        pytest.param(2, 1, 0, False, id="one of them is out, or starts"),
        pytest.param(1, 0, 0, False, id="one of them is silent"),
        pytest.param(4, 0, 1, True, id="of five, two are full"),
        pytest.param(4, 1, 1, False, id="of five, two are full and one is out"),
    ],
)
def test_who_has_little_room_is_spared_while_a_majority_has_some(
    others: int, out: int, full: int, leaves: bool
) -> None:
    told = {f"c{number}": said({}, out=number < out, full=out <= number < out + full) for number in range(others)}
    shares = dict.fromkeys([f"c{number}" for number in range(max(2, others))])
    assert spared(told, shares) is leaves


@pytest.mark.parametrize(
    ("other", "refuses"),
    [(said({}), True), (said({}, busy=True), False), (said({}, full=True), False), (said({}, out=True), False)],
)
def test_who_is_starved_is_relieved_by_a_majority_that_has_time_and_stays(other: Told, refuses: bool) -> None:
    told = {"c2": said({}), "c3": other}
    assert relieved(told, dict.fromkeys(told)) is refuses


def test_it_is_well_again_when_next_to_nothing_is_lost() -> None:
    assert recovered({"c2": 0.0, "c3": None}, LIMIT)
    assert not recovered({"c2": 0.0, "c3": 0.05}, LIMIT)
    assert not recovered({"c2": None, "c3": None}, LIMIT)
