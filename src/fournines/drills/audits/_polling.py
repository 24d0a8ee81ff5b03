"""Bounded polling for state that converges shortly after every daemon is healthy."""

from __future__ import annotations

import time
from collections.abc import Callable

from fournines.drills.audits import Outcome
from fournines.errors import NinesError

Look = Callable[[], tuple[Outcome, str]]


def poll_until_ok(
    look: Look, within_s: float, every_s: float = 2.0, final: str = "", pace: Callable[[], float] = lambda: 1.0
) -> tuple[Outcome, str]:
    """Call `look` until it returns ok, and return its last result. A NinesError counts as `unknown`.

    No attempt starts after `within_s`, which is divided by the relative CPU speed from `pace`. A result whose detail
    equals `final` is returned at once.
    """
    began, attempts = time.monotonic(), 0
    while True:
        attempts += 1
        since = time.monotonic() - began
        try:
            outcome, detail = look()
        except NinesError as error:
            outcome, detail = "unknown", f"could not check: {error.message}"
        next_s = time.monotonic() - began + every_s
        if outcome == "ok" or detail == final or (next_s > within_s and next_s > within_s / pace()):
            return outcome, f"{detail}, {since:.0f} s after the first check" if attempts > 1 else detail
        time.sleep(every_s)
