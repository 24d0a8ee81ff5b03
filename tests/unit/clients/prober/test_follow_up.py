"""Requests between the regular ones: enough to see when an outage ends, too few to make one."""

from __future__ import annotations

import pytest

from fournines.clients.prober.follow_up import MORE, Again
from fournines.clients.prober.samples import Sample

SERVICES = {"image": "glance", "images": "glance", "token": "keystone", "servers": "nova"}


def sample(probe: str, at: float, took: float = 0.1, error: str | None = None) -> Sample:
    return Sample(probe=probe, seq=0, intended=at, start=at, end=at + took, ok=error is None, error=error)


@pytest.fixture
def waiting() -> Again:
    """`image` was prompt, and has had no answer to what it asked at 8 s."""
    again = Again(SERVICES)
    again.asked("image", 0, regular=True)
    again.ended(sample("image", 0))
    again.asked("image", 8, regular=True)
    return again


def extras(again: Again, seconds: range) -> list[int]:
    """When `image` asks, never answered, while a token is issued promptly each second."""
    asked: list[int] = []
    for now in seconds:
        again.asked("token", now - 0.5, regular=True)
        again.ended(sample("token", now - 0.5))
        if again.due("image", now):
            again.asked("image", now, regular=False)
            asked.append(now)
    return asked


def test_one_api_that_hangs_is_asked_until_its_server_is_passed_over_and_no_longer(waiting: Again) -> None:
    assert extras(waiting, range(9, 16)) == [9, 10, 11]
    waiting.asked("image", 16, regular=True)
    assert extras(waiting, range(17, 24)) == []


def test_while_another_api_is_late_too_it_is_asked_once_though_a_third_is_prompt(waiting: Again) -> None:
    waiting.asked("servers", 8.5, regular=True)
    assert extras(waiting, range(9, 13)) == [9]
    waiting.ended(sample("servers", 8.5, 4))
    assert extras(waiting, range(13, 16)) == [13, 14]


@pytest.mark.parametrize("other", ["images", "guest"])
def test_who_waits_for_the_same_api_or_for_a_guest_holds_nobody_back(waiting: Again, other: str) -> None:
    waiting.asked(other, 7, regular=True)
    assert extras(waiting, range(9, 16)) == [9, 10, 11]


def test_a_guest_that_thinks_is_not_asked_more(waiting: Again) -> None:
    waiting.asked("guest", 0, regular=True)
    waiting.ended(sample("guest", 0))
    waiting.asked("guest", 4, regular=True)
    assert not waiting.due("guest", 5.5)


def test_an_answer_ends_it_and_only_a_regular_one_renews_it(waiting: Again) -> None:
    assert extras(waiting, range(9, 10)) == [9]
    waiting.ended(sample("image", 9))
    waiting.ended(sample("image", 8, 5, "deadline"))
    assert extras(waiting, range(10, 16)) == []
    waiting.asked("image", 16, regular=True)
    assert len(extras(waiting, range(17, 24))) == MORE
    waiting.asked("image", 24, regular=True)
    waiting.ended(sample("image", 24))
    waiting.asked("image", 32, regular=True)
    assert len(extras(waiting, range(33, 40))) == 1 + MORE


def test_who_was_never_prompt_is_not_asked_more() -> None:
    again = Again(SERVICES)
    again.asked("image", 0, regular=True)
    again.ended(sample("image", 0, 3))
    again.asked("image", 8, regular=True)
    assert extras(again, range(9, 16)) == []


def test_each_error_is_followed_up_once(waiting: Again) -> None:
    waiting.ended(sample("image", 8, 2, "status 503"))
    assert [waiting.due("image", 10), waiting.due("image", 10)] == [True, False]
