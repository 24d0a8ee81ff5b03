"""Paces polling loops, so that they do not slow down the work that they wait for."""

from __future__ import annotations

import time

_PAUSE_FACTOR = 3
_MAX_PAUSE_S = 5.0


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
