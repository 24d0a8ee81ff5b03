"""The time of the newest backup, as a metric."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Generator

from prometheus_client import CollectorRegistry, Gauge

EVERY_S = 600.0
METRIC = "fournines_backup_timestamp_seconds"
Newest = Callable[[], float | None]
"""Returns the start (Unix time) of the newest backup; None if it is unknown."""


@contextlib.contextmanager
def watched(cloud: str, newest: Newest | None, registry: CollectorRegistry) -> Generator[None]:
    """Poll during this block. The value is 0 until a backup is found, so that the alert covers that too."""
    stopped = threading.Event()

    def poll(ask: Newest) -> None:
        text = "Start of the newest backup, as Unix time; 0 if none was found."
        gauge = Gauge(METRIC, text, ("cloud",), registry=registry).labels(cloud)
        while True:
            if (found := ask()) is not None:
                gauge.set(found)
            if stopped.wait(EVERY_S):
                return

    if newest:
        threading.Thread(target=poll, args=(newest,), name="backups", daemon=True).start()
    try:
        yield
    finally:
        stopped.set()
