"""Polls the demo guest while a test performs an operation."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Generator
from ipaddress import IPv4Address

from fournines.clients.demo.ask import ask
from fournines.errors import NinesError


class Responses:
    """Records the times of the guest's responses."""

    def __init__(self, address: IPv4Address) -> None:
        self.address = address
        self.times: list[float] = []
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._poll)

    def _poll(self) -> None:
        while not self._stop.wait(0.1):
            with contextlib.suppress(OSError, NinesError):
                ask(self.address, timeout=1)
                self.times.append(time.monotonic())

    @property
    def longest_gap(self) -> float:
        assert len(self.times) > 20, "nothing was measured"
        return max(later - earlier for earlier, later in zip(self.times, self.times[1:], strict=False))

    @contextlib.contextmanager
    def recording(self) -> Generator[None]:
        """Record from a response before the block to one after it, so that a gap at the end counts too."""
        ask(self.address, timeout=10)
        self._thread.start()
        try:
            time.sleep(2)
            yield
            time.sleep(3)
        finally:
            self._stop.set()
            self._thread.join()
        ask(self.address, timeout=30)
        self.times.append(time.monotonic())
