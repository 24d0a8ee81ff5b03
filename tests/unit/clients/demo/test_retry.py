"""Transient errors are retried; permanent ones are raised at once."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator

import pytest

from fournines.cli.clouds import load
from fournines.clients.demo.retry import ANSWER_S, Retry
from fournines.clients.verify.client import TripError

TIMED_OUT = OSError("timed out")


def retry(seconds: float) -> Retry:
    now = time.monotonic()
    return Retry(lambda _: None, now, now + seconds)


def cloud(*answers: object) -> Callable[[], object]:
    """Returns these results in turn, and raises those that are exceptions."""
    left: Iterator[object] = iter(answers)

    def ask() -> object:
        answer = next(left)
        if isinstance(answer, Exception):
            raise answer
        return answer

    return ask


@pytest.mark.parametrize("method", [Retry.make, Retry.wait])
def test_a_timeout_is_retried(method: Callable[..., object]) -> None:
    assert method(retry(60), "a guest", cloud(TIMED_OUT, "made")) == "made"


@pytest.mark.parametrize("method", [Retry.make, Retry.wait])
def test_retries_stop_at_the_deadline(method: Callable[..., object]) -> None:
    with pytest.raises(OSError, match="timed out"):
        method(retry(0), "a guest", cloud(TIMED_OUT))


@pytest.mark.parametrize("method", [Retry.make, Retry.wait])
def test_a_trip_error_is_not_retried(method: Callable[..., object]) -> None:
    with pytest.raises(TripError, match="no room"):
        method(retry(60), "a guest", cloud(TripError("no room"), "made"))


def test_a_timeout_names_what_was_awaited() -> None:
    with pytest.raises(TripError, match=r"timed out .* a guest"):
        retry(0).wait("a guest", cloud(None))


@pytest.mark.parametrize("api", ["neutron", "nova", "cinder"])
def test_the_request_timeout_exceeds_the_load_balancers(api: str) -> None:
    assert load("lab").endpoints[api].idle_s < ANSWER_S
