"""A readers-writer lock for the restarts of concurrent stages."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Generator
from dataclasses import dataclass

_PROGRESS_S = 5.0


@dataclass(eq=False, slots=True)
class _Ticket:
    name: str
    exclusive: bool


class RestartLock:
    """First come, first served, so that no stage starves."""

    def __init__(self) -> None:
        self._queue: list[_Ticket] = []
        self._changed = threading.Condition()

    @contextlib.contextmanager
    def hold(self, name: str, progress: Callable[[str], None], *, exclusive: bool) -> Generator[bool]:
        """Yields whether it had to wait. `progress` gets the name of a holder meanwhile."""
        own = _Ticket(name, exclusive)

        def free() -> bool:
            return not any(exclusive or each.exclusive for each in self._queue[: self._queue.index(own)])

        try:
            with self._changed:
                self._queue.append(own)
                waited = not free()
                while not self._changed.wait_for(free, _PROGRESS_S):
                    progress(self._queue[0].name)
            yield waited
        finally:
            with self._changed:
                self._queue.remove(own)
                self._changed.notify_all()
