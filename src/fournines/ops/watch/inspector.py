"""Runs the hosts' health checks for the page: only on demand, a few hosts at a time, with a pause between rounds."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass

from fournines.deploy.inspect import BOUND, HostView
from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.state.masking import mask

AT_ONCE = 16
CheckHealth = Callable[[Collection[str]], Mapping[str, HostView]]


@dataclass(frozen=True, slots=True)
class Inspection:
    """The latest result for one host."""

    at: float
    """Unix time. The monotonic clock would make a result look fresh after a suspend."""
    view: HostView | None
    error: str = ""
    """Why this machine could not try; `view` is then None."""


class Inspector:
    """Thread-safe. No method waits for a host."""

    def __init__(
        self, cloud: Cloud, check: CheckHealth, every_s: float, clock: Callable[[], float] = time.time
    ) -> None:
        self.every_s = every_s
        self.running = False
        self._check, self._clock = check, clock
        names = [host.name for host in sorted(cloud.hosts, key=lambda host: host.compute_only)]
        size = 1 if cloud.has_containers else AT_ONCE
        self._batches = [names[start : start + size] for start in range(0, len(names), size)]
        self._batch_s: dict[int, float] = {}
        self._results: dict[str, Inspection] = {}
        self._ended = -math.inf
        self._closed = False
        self._lock = threading.Lock()

    def latest(self) -> dict[str, Inspection]:
        """The results that are still current, by host. Starts a round if one is due."""
        with self._lock:
            now = self._clock()
            if not self.running and not 0 <= now - self._ended < self.every_s:
                threading.Thread(target=self._round, name="inspector", daemon=True).start()
                self.running = True
            # Until the host's next turn, with a margin for hosts that have begun to time out.
            valid_s = self.every_s + sum(self._batch_s.values()) + 2 * BOUND
            return {name: each for name, each in self._results.items() if 0 <= now - each.at <= valid_s}

    def close(self) -> None:
        """Contact no further host."""
        self._closed = True

    def _round(self) -> None:
        try:
            for index, names in enumerate(self._batches):
                if self._closed:
                    return
                began = time.monotonic()
                found = self._inspect(names)
                with self._lock:
                    self._results |= found
                    self._batch_s[index] = time.monotonic() - began
        finally:
            with self._lock:
                self.running, self._ended = False, self._clock()

    def _inspect(self, names: Collection[str]) -> dict[str, Inspection]:
        try:
            return {name: Inspection(self._clock(), view) for name, view in self._check(names).items()}
        except Exception as error:
            # Whatever the cause, the page shows it and the probes continue.
            why = error.message if isinstance(error, NinesError) else f"{type(error).__name__}: {error}"
            return dict.fromkeys(names, Inspection(self._clock(), None, mask(why)))
