"""Waiting by polling, for `nines` and for on-host programs."""

from __future__ import annotations

import fcntl
import time
from collections.abc import Callable, Iterator
from typing import IO, Any, TypeVar

_PAUSE_FACTOR = 3
_MAX_PAUSE_S = 5.0
T = TypeVar("T")


def attempts(timeout: float, interval: float) -> Iterator[float]:
    """Yields the seconds since the first attempt, and pauses in between. Exhaustion means that the wait timed out."""
    began = time.monotonic()
    while True:
        yield time.monotonic() - began
        if time.monotonic() - began >= timeout:
            return
        time.sleep(interval)


def wait_until(done: Callable[[], object], timeout: float, interval: float) -> bool:
    """False: timed out."""
    return any(done() for _ in attempts(timeout, interval))


def wait_empty(left: Callable[[], T], timeout: float, interval: float, report: Callable[[T], object] = id) -> T | None:
    """Returns what was left at the timeout."""
    found = None
    for _ in attempts(timeout, interval):
        if not (found := left()):
            break
        report(found)
    return found


def try_lock(file: IO[Any]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


class Pacer:
    """Pauses for three times as long as the last poll took, up to 5 s, and at least for `interval` seconds.

    At a fixed interval, a loop keeps one worker of an overloaded API always busy. Create it before the first poll.
    """

    def __init__(self, interval: float) -> None:
        self._interval, self._poll_began = interval, time.monotonic()

    def sleep(self, until: float = float("inf")) -> None:
        """A longer pause takes at most half of the time to the monotonic deadline `until`, to leave time for a poll."""
        now = time.monotonic()
        time.sleep(max(self._interval, min(_PAUSE_FACTOR * (now - self._poll_began), _MAX_PAUSE_S, (until - now) / 2)))
        self._poll_began = time.monotonic()
