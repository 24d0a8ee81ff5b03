"""Requests between the regular ones: enough to see when an outage ends, too few to make one."""

from __future__ import annotations

import pytest

from fournines.prove.again import MORE, Again
from fournines.prove.samples import Sample


def sample(probe: str, at: float, took: float = 0.1, error: str | None = None) -> Sample:
    return Sample(probe=probe, seq=0, intended=at, start=at, end=at + took, ok=error is None, error=error)


@pytest.fixture
def waiting() -> Again:
    """`image` was prompt, and has had no answer to what it asked at 8 s."""
    again = Again()
    again.asked("image", 0, regular=True)
    again.ended(sample("image", 0))
    again.asked("image", 8, regular=True)
    return again


def extras(again: Again, seconds: range, token_s: float, api: bool = True) -> list[int]:
    """When `image` asks, never answered, while a token takes so long each second."""
    asked: list[int] = []
    for now in seconds:
        again.ended(sample("token", now - 0.5, token_s), api=api)
        if again.due("image"):
            again.asked("image", now, regular=False)
            asked.append(now)
    return asked


def test_one_api_that_hangs_is_asked_until_its_server_is_passed_over_and_no_longer(waiting: Again) -> None:
    assert extras(waiting, range(9, 16), token_s=0.1) == [9, 10, 11]
    waiting.asked("image", 16, regular=True)
    assert extras(waiting, range(17, 24), token_s=0.1) == []


def test_where_all_are_slow_it_is_asked_once_and_again_when_they_are_back(waiting: Again) -> None:
    assert extras(waiting, range(9, 15), token_s=1.5) == [9]
    waiting.ended(sample("image", 9, 5, "deadline"))
    assert extras(waiting, range(15, 16), token_s=0.1) == [15]


def test_a_prompt_guest_says_nothing_of_the_apis(waiting: Again) -> None:
    assert extras(waiting, range(9, 16), token_s=0.1, api=False) == [9]


def test_an_answer_ends_it_and_only_a_regular_one_renews_it(waiting: Again) -> None:
    assert extras(waiting, range(9, 10), token_s=0.1) == [9]
    waiting.ended(sample("image", 9))
    waiting.ended(sample("image", 8, 5, "deadline"))
    assert extras(waiting, range(10, 16), token_s=0.1) == []
    waiting.asked("image", 16, regular=True)
    assert len(extras(waiting, range(17, 24), token_s=0.1)) == MORE
    waiting.asked("image", 24, regular=True)
    waiting.ended(sample("image", 24))
    waiting.asked("image", 32, regular=True)
    assert len(extras(waiting, range(33, 40), token_s=0.1)) == 1 + MORE


def test_who_was_never_prompt_is_not_asked_more() -> None:
    again = Again()
    again.asked("image", 0, regular=True)
    again.ended(sample("image", 0, 3))
    again.asked("image", 8, regular=True)
    assert extras(again, range(9, 16), token_s=0.1) == []


def test_each_error_is_followed_up_once(waiting: Again) -> None:
    waiting.ended(sample("image", 8, 2, "status 503"))
    assert [waiting.due("image"), waiting.due("image")] == [True, False]
