"""Progress output on standard error: a live table on a terminal, plain lines elsewhere.

Standard output carries only the result, so that `--json` prints exactly one document.
"""

from __future__ import annotations

import contextlib
import os
import sys
import threading
import time
from collections.abc import Callable, Generator
from typing import TextIO

from fournines.events import Event, Observer

WAIT_EVERY = 5.0
"""Minimum seconds between two plain lines about the same wait."""


@contextlib.contextmanager
def watch(title: str) -> Generator[Observer]:
    """An observer that shows progress until the block ends."""
    if sys.stderr.isatty() and os.environ.get("TERM", "dumb") != "dumb":
        from fournines.cli.live import live

        with live(title) as observer:
            yield observer
    else:
        yield Plain(sys.stderr)


def describe(event: Event) -> str:
    """The event's text as part of a line."""
    took = "" if event.seconds is None else f" ({event.seconds:.1f} s)"
    match event.kind:
        case "start":
            return event.text or "started"
        case "wait":
            text = event.text if event.text.startswith("waiting for") else f"waiting for {event.text}"
            return text + took
        case "done":
            return (event.text or "done") + took
        case "fail":
            # The full text is printed later, with the error.
            return f"FAILED: {(event.text.splitlines() or [''])[0]}{took}"
        case "change" | "note":
            return event.text


class Plain:
    """Prints one line for each event: `[  12.3s] galera     c1   waiting for ...`. Thread-safe."""

    def __init__(self, file: TextIO, clock: Callable[[], float] = time.monotonic) -> None:
        self._file = file
        self._clock = clock
        self._began = clock()
        self._last_wait: dict[tuple[str, str | None], float] = {}
        self._lock = threading.Lock()

    def __call__(self, event: Event) -> None:
        now = self._clock()
        subject = event.stage, event.host
        with self._lock:
            if event.kind == "wait":
                if now - self._last_wait.get(subject, -WAIT_EVERY) < WAIT_EVERY:
                    return
                self._last_wait[subject] = now
            else:
                self._last_wait.pop(subject, None)
            # Prefix every line, so that grep finds it.
            for line in describe(event).splitlines() or [""]:
                row = f"[{now - self._began:6.1f}s] {event.stage:<10} {event.host or '':<4} {line}"
                print(row.rstrip(), file=self._file, flush=True)
