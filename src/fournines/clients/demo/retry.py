"""With a cloud that is busy, as a young one is: what it did not answer well is asked again, within a bound."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeVar

from fournines.clients.verify.client import TripError, failures
from fournines.events import Event, Observer

BOUND = 600.0
"""Seconds until the guest must answer, or all be gone. On cores at a third of their usual speed a cloud's first guest
took over 300."""
ANSWER_S = 65.0
"""For one request: longer than the load balancer waits for Neutron, Nova and Cinder. A write that its client gave up
goes on, and the next try, which does not see it yet, makes a second thing of that name."""
_STAGE = "demo"
_POLL = 0.5
_TRIES = 4
"""To make a thing."""
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Patience:
    """Both methods raise what the cloud answered last, and at once what a TripError says."""

    observer: Observer
    began: float
    until: float
    """As `time.monotonic` counts."""

    def make(self, what: str, make: Callable[[], T]) -> T:
        """Whatever a failed try did is for `make` to find the next time."""
        left = _TRIES
        while True:
            left -= 1
            try:
                made = make()
            except TripError:
                raise
            except failures() as error:
                if not left or self._late():
                    raise
                self.observer(Event("note", _STAGE, f"{what}: again, for {' '.join(str(error).split())[:120]}"))
            else:
                self.observer(Event("note", _STAGE, f"{what}, after {time.monotonic() - self.began:.1f} s"))
                return made

    def wait(self, what: str, seen: Callable[[], T | None]) -> T:
        """Until that is not None. Raises TripError when the bound is over."""
        told = time.monotonic()
        while (found := self._look(seen)) is None:
            if self._late():
                raise TripError(f"waited in vain for {what}")
            now = time.monotonic()
            if now - told > 2:
                told = now
                self.observer(Event("wait", _STAGE, what, seconds=now - self.began))
            time.sleep(_POLL)
        return found

    def _look(self, seen: Callable[[], T | None]) -> T | None:
        try:
            return seen()
        except TripError:
            raise
        except failures():
            if self._late():
                raise
            return None

    def _late(self) -> bool:
        return time.monotonic() + _POLL > self.until
