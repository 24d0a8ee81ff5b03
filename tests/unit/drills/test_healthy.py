"""Which hosts are inspected, and when, during the wait for a healthy cloud."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from itertools import count
from types import SimpleNamespace

import pytest
from views import cloud, healthy_views, host, member

from fournines.drills import healthy
from fournines.ops.facts import Views

ALL = ["c1", "c2", "c3"]


@pytest.fixture(autouse=True)
def no_rest(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(healthy, "_LOOK_EVERY_S", 0)


def awaited(suspects: Sequence[str], sick: Mapping[str, int], limit: float = 60) -> tuple[list[list[str]], list[str]]:
    """The hosts of each inspection, and the final problems. `sick`: host -> inspections for which it is unhealthy."""
    inspected: list[list[str]] = []

    def check_health(hosts: Collection[str]) -> Views:
        inspected.append([*hosts])
        still = [name for name in hosts if sum(name in each for each in inspected) <= sick.get(name, 0)]
        ill = {
            name: host(**{**healthy_views()[name].services, "galera": member(ok=False, seen="Joining")})
            for name in still
        }
        return {name: ill.get(name, healthy_views()[name]) for name in hosts}

    _, problems = healthy.await_healthy(
        cloud(),
        healthy_views,
        lambda *_, **__: None,
        limit=limit,
        pace=lambda: 1,
        check_health=check_health,
        suspects=suspects,
    )
    return inspected, problems


def test_only_suspects_are_polled_until_they_recover() -> None:
    assert awaited(["c2"], {"c2": 2}) == ([["c2"], ["c2"], ["c2"], ALL], [])


def test_other_hosts_are_awaited_and_the_last_poll_covers_all() -> None:
    assert awaited(["c2"], {"c3": 1}) == ([["c2"], ALL, ["c3"], ALL], [])


def test_without_suspects_all_hosts_are_polled() -> None:
    assert awaited([], {}) == ([ALL], [])


def test_a_timeout_reports_only_inspected_hosts() -> None:
    assert awaited(["c2"], {"c3": 9}, limit=0) == ([["c2"], ALL], ["galera on c3: Joining"])
    assert awaited(["c2"], {"c2": 9}, limit=0) == ([["c2"]], ["galera on c2: Joining"])


@pytest.mark.parametrize(("inspection_s", "pause_s"), [(5, 5), (182, 20)])
def test_the_pause_follows_the_inspection_time_up_to_a_cap(monkeypatch, inspection_s, pause_s) -> None:
    pauses: list[float] = []
    clock = SimpleNamespace(monotonic=count(step=inspection_s / 2).__next__, sleep=pauses.append)
    monkeypatch.setattr(healthy, "time", clock)
    assert awaited([], {"c2": 1}, limit=3600) == ([ALL, ["c2"], ALL], [])
    assert pauses == [pause_s]
