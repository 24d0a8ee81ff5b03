"""Follow-up requests: enough to detect the end of an outage, too few to cause one."""

from __future__ import annotations

import pytest

from fournines.clients.prober.follow_up import MORE, FollowUp
from fournines.clients.prober.samples import Sample

SERVICES = {"image": "glance", "images": "glance", "token": "keystone", "servers": "nova"}


def sample(probe: str, at: float, took: float = 0.1, error: str | None = None) -> Sample:
    return Sample(probe=probe, seq=0, intended=at, start=at, end=at + took, ok=error is None, error=error)


@pytest.fixture
def waiting() -> FollowUp:
    """`image` responded promptly, and its request at 8 s is pending."""
    follow_up = FollowUp(SERVICES)
    follow_up.started("image", 0, regular=True)
    follow_up.ended(sample("image", 0))
    follow_up.started("image", 8, regular=True)
    return follow_up


def extras(follow_up: FollowUp, seconds: range) -> list[int]:
    """The times of `image`'s follow-ups, which never complete, while a token request succeeds every second."""
    times: list[int] = []
    for now in seconds:
        follow_up.started("token", now - 0.5, regular=True)
        follow_up.ended(sample("token", now - 0.5))
        if follow_up.due("image", now):
            follow_up.started("image", now, regular=False)
            times.append(now)
    return times


def test_a_hung_api_gets_follow_ups_only_until_its_server_is_ejected(waiting: FollowUp) -> None:
    assert extras(waiting, range(9, 16)) == [9, 10, 11]
    waiting.started("image", 16, regular=True)
    assert extras(waiting, range(17, 24)) == []


def test_only_one_follow_up_while_another_api_is_overdue(waiting: FollowUp) -> None:
    waiting.started("servers", 8.5, regular=True)
    assert extras(waiting, range(9, 13)) == [9]
    waiting.ended(sample("servers", 8.5, 4))
    assert extras(waiting, range(13, 16)) == [13, 14]


@pytest.mark.parametrize("other", ["images", "guest"])
def test_pending_requests_to_the_same_api_or_a_guest_block_no_follow_up(waiting: FollowUp, other: str) -> None:
    waiting.started(other, 7, regular=True)
    assert extras(waiting, range(9, 16)) == [9, 10, 11]


def test_a_slow_guest_gets_no_follow_up(waiting: FollowUp) -> None:
    waiting.started("guest", 0, regular=True)
    waiting.ended(sample("guest", 0))
    waiting.started("guest", 4, regular=True)
    assert not waiting.due("guest", 5.5)


def test_a_response_stops_follow_ups_and_only_a_regular_one_renews_them(waiting: FollowUp) -> None:
    assert extras(waiting, range(9, 10)) == [9]
    waiting.ended(sample("image", 9))
    waiting.ended(sample("image", 8, 5, "deadline"))
    assert extras(waiting, range(10, 16)) == []
    waiting.started("image", 16, regular=True)
    assert len(extras(waiting, range(17, 24))) == MORE
    waiting.started("image", 24, regular=True)
    waiting.ended(sample("image", 24))
    waiting.started("image", 32, regular=True)
    assert len(extras(waiting, range(33, 40))) == 1 + MORE


def test_a_probe_that_was_never_prompt_gets_no_follow_up() -> None:
    follow_up = FollowUp(SERVICES)
    follow_up.started("image", 0, regular=True)
    follow_up.ended(sample("image", 0, 3))
    follow_up.started("image", 8, regular=True)
    assert extras(follow_up, range(9, 16)) == []


def test_each_error_is_followed_up_once(waiting: FollowUp) -> None:
    waiting.ended(sample("image", 8, 2, "status 503"))
    assert [waiting.due("image", 10), waiting.due("image", 10)] == [True, False]
