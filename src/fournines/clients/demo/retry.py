"""Retries with a deadline, for API calls to a busy cloud such as a newly built one."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeVar

from fournines.clients.tempest.api import StatusError
from fournines.clients.verify.client import TripError, failures
from fournines.events import Event, Observer
from fournines.polling import Pacer

BOUND = 600.0
"""Seconds to create or delete the demo. On cores at a third of their usual speed, a cloud's first guest took over
300."""
ANSWER_S = 65.0
"""The timeout of one request: longer than the load balancer's for Neutron, Nova and Cinder. A write continues after its
client times out, and a retry that does not see it yet would create a duplicate."""
_STAGE = "demo"
_POLL = 0.5
_TRIES = 4
"""Attempts to create one resource."""
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Retry:
    """Both methods raise the last error when they give up. A TripError is retried only for a 5xx status."""

    observer: Observer
    began: float
    until: float
    """The deadline, on `time.monotonic`."""
    interval: float | None = None
    """Seconds between polls, if not the default."""

    def make(self, what: str, make: Callable[[], T]) -> T:
        """`make` must be idempotent: it has to find whatever a failed attempt created."""
        left = _TRIES
        while True:
            left -= 1
            try:
                made = make()
            except failures() as error:
                if _permanent(error) or not left or self._expired():
                    raise
                self.observer(Event("note", _STAGE, f"{what}: retrying after {' '.join(str(error).split())[:120]}"))
            else:
                self.observer(Event("note", _STAGE, f"{what}, after {time.monotonic() - self.began:.1f} s"))
                return made

    def wait(self, what: str, poll: Callable[[], T | None]) -> T:
        """Poll until the result is not None. Raises TripError at the deadline."""
        reported, pacer = time.monotonic(), Pacer(self.interval or _POLL)
        while (found := self._try(poll)) is None:
            if self._expired():
                raise TripError(f"timed out waiting for {what}")
            now = time.monotonic()
            if now - reported > 2:
                reported = now
                self.observer(Event("wait", _STAGE, what, seconds=now - self.began))
            pacer.sleep()
        return found

    def _try(self, poll: Callable[[], T | None]) -> T | None:
        try:
            return poll()
        except failures() as error:
            if _permanent(error) or self._expired():
                raise
            return None

    def _expired(self) -> bool:
        return time.monotonic() + _POLL > self.until


def _permanent(error: Exception) -> bool:
    return error.status < 500 if isinstance(error, StatusError) else isinstance(error, TripError)
