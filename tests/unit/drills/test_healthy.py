"""Who is looked at, and when, until a cloud is well."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

import pytest
from views import cloud, host, member, well

from fournines.drills import healthy
from fournines.ops.facts import Views

ALL = ["c1", "c2", "c3"]


@pytest.fixture(autouse=True)
def no_rest(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(healthy, "_LOOK_EVERY_S", 0)


def awaited(suspects: Sequence[str], sick: Mapping[str, int], limit: float = 60) -> tuple[list[list[str]], list[str]]:
    """Who was looked at each time, and what is wrong in the end. `sick`: who is so, for how many looks."""
    asked: list[list[str]] = []

    def glance(hosts: Collection[str]) -> Views:
        asked.append([*hosts])
        still = [name for name in hosts if sum(name in each for each in asked) <= sick.get(name, 0)]
        ill = {name: host(**{**well()[name].services, "galera": member(ok=False, seen="Joining")}) for name in still}
        return {name: ill.get(name, well()[name]) for name in hosts}

    _, problems = healthy.await_healthy(
        cloud(), well, lambda *_, **__: None, limit=limit, pace=lambda: 1, glance=glance, suspects=suspects
    )
    return asked, problems


def test_the_others_are_left_alone_until_who_was_struck_is_well() -> None:
    assert awaited(["c2"], {"c2": 2}) == ([["c2"], ["c2"], ["c2"], ALL], [])


def test_who_was_not_struck_is_waited_for_too_and_the_last_look_is_at_all() -> None:
    assert awaited(["c2"], {"c3": 1}) == ([["c2"], ALL, ["c3"], ALL], [])


def test_without_suspects_it_begins_with_all() -> None:
    assert awaited([], {}) == ([ALL], [])


def test_when_time_is_up_nobody_is_called_well_or_sick_unseen() -> None:
    assert awaited(["c2"], {"c3": 9}, limit=0) == ([["c2"], ALL], ["galera on c3: Joining"])
    assert awaited(["c2"], {"c2": 9}, limit=0) == ([["c2"]], ["galera on c2: Joining"])
