"""Classifying guests for a drain, and choosing the next migrations."""

from __future__ import annotations

import pytest

from fournines.ops.maintain._guests import Guest, next_step, sort


def guest(name: str, status: str = "ACTIVE", task: str | None = None, power: int = 1) -> Guest:
    return Guest(name, name, status, task, power)


@pytest.mark.parametrize(
    ("status", "task", "power", "sorted_as"),
    [
        ("ACTIVE", None, 1, "movable"),
        ("PAUSED", None, 3, "movable"),
        ("MIGRATING", "migrating", 1, "moving"),
        ("SHUTOFF", None, 4, "cold"),
        ("SUSPENDED", None, 4, "cold"),
        ("ERROR", None, 0, "cold"),
        ("ERROR", None, 1, "stuck"),
        ("RESCUE", None, 1, "stuck"),
        ("VERIFY_RESIZE", None, 1, "stuck"),
        ("BUILD", "spawning", 0, "stuck"),
        ("BUILD", None, 0, "stuck"),
        ("ACTIVE", "powering-off", 1, "stuck"),
        ("SHUTOFF", "powering-on", 4, "stuck"),
    ],
)
def test_classification(status: str, task: str | None, power: int, sorted_as: str) -> None:
    one = guest("a", status, task, power)
    found = sort([one])
    assert {name: getattr(found, name) for name in ("moving", "movable", "cold", "stuck") if getattr(found, name)} == {
        sorted_as: (one,)
    }


def test_a_few_at_a_time() -> None:
    here = sort([guest(name) for name in "abc"])
    assert [each.name for each in next_step(here, [], 2).start] == ["a", "b"]
    now = sort([guest("a", "MIGRATING"), guest("b"), guest("c")])
    assert [each.name for each in next_step(now, ["a"], 2).start] == ["b"]
    full = sort([guest("a", "MIGRATING"), guest("b", "MIGRATING"), guest("c")])
    assert next_step(full, ["a", "b"], 2).start == ()


def test_a_guest_still_on_the_host_has_failed_and_stops_the_drain() -> None:
    step = next_step(sort([guest("a"), guest("b", "ERROR"), guest("c")]), ["a", "b"], 2)
    assert [each.name for each in step.failed] == ["a", "b"]
    assert step.start == ()


def test_a_migration_from_an_earlier_run_is_awaited() -> None:
    step = next_step(sort([guest("a", "MIGRATING")]), [], 2)
    assert (step.start, step.failed) == ((), ())
