"""A busy cloud that lets a question wait is asked again; what can never be is said at once."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator

import pytest

from fournines.cli.clouds import load
from fournines.clients.demo.retry import ANSWER_S, Patience
from fournines.clients.verify.client import TripError

TIMED_OUT = OSError("timed out")


def patience(seconds: float) -> Patience:
    now = time.monotonic()
    return Patience(lambda _: None, now, now + seconds)


def cloud(*answers: object) -> Callable[[], object]:
    """Answers so in turn; errors are raised."""
    left: Iterator[object] = iter(answers)

    def ask() -> object:
        answer = next(left)
        if isinstance(answer, Exception):
            raise answer
        return answer

    return ask


@pytest.mark.parametrize("method", [Patience.make, Patience.wait])
def test_who_does_not_answer_is_asked_again(method: Callable[..., object]) -> None:
    assert method(patience(60), "a guest", cloud(TIMED_OUT, "made")) == "made"


@pytest.mark.parametrize("method", [Patience.make, Patience.wait])
def test_until_the_bound(method: Callable[..., object]) -> None:
    with pytest.raises(OSError, match="timed out"):
        method(patience(0), "a guest", cloud(TIMED_OUT))


@pytest.mark.parametrize("method", [Patience.make, Patience.wait])
def test_what_can_never_be_ends_it(method: Callable[..., object]) -> None:
    with pytest.raises(TripError, match="no room"):
        method(patience(60), "a guest", cloud(TripError("no room"), "made"))


def test_what_has_not_come_is_named() -> None:
    with pytest.raises(TripError, match="in vain for a guest"):
        patience(0).wait("a guest", cloud(None))


@pytest.mark.parametrize("api", ["neutron", "nova", "cinder"])
def test_no_write_is_given_up_that_the_load_balancer_still_waits_for(api: str) -> None:
    assert load("lab").endpoints[api].idle_s < ANSWER_S
