"""A status line at the bottom of a terminal, below the scrolling output.

Write errors are ignored, so that a run survives the loss of its terminal.
"""

from __future__ import annotations

import contextlib
import shutil
import threading
from collections.abc import Callable, Generator
from typing import TextIO

from fournines.cli.progress import describe
from fournines.events import Event, Observer, silent


@contextlib.contextmanager
def ticker(file: TextIO) -> Generator[tuple[Observer, Callable[[str, TextIO], None]]]:
    """Yields an observer that shows the latest event if `file` is a terminal, and a function that prints a line."""
    lock = threading.Lock()
    is_terminal = file.isatty()

    def clear() -> None:
        if is_terminal:
            file.write("\r\x1b[K")
            file.flush()

    def observe(event: Event) -> None:
        text = " ".join(f"{event.stage} {event.host or ''} {describe(event)}".split())
        with lock, contextlib.suppress(OSError):
            clear()
            file.write(text[: shutil.get_terminal_size().columns - 1])
            file.flush()

    def echo(text: str, to: TextIO) -> None:
        with lock, contextlib.suppress(OSError):
            clear()
            print(text, file=to, flush=True)

    try:
        yield (observe if is_terminal else silent), echo
    finally:
        with lock, contextlib.suppress(OSError):
            clear()
