"""Progress events of a run, consumed by the terminal display, the plain log and the journal."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal


@dataclass(frozen=True, slots=True)
class Event:
    """One thing that happened in a run.

    `wait` repeats during a wait; its text names what is awaited and the last state seen.
    """

    kind: Literal["start", "wait", "done", "fail", "change", "note"]
    stage: str
    """Such as `image`, `hosts`, `galera`."""
    text: str = ""
    host: str | None = None
    seconds: float | None = None
    """Elapsed time of the work or the wait."""


Observer = Callable[[Event], None]


def silent(event: Event) -> None:
    """An observer for tests and for machine-readable output."""
