"""Runs the round trips, a few at a time, and retries each until it succeeds or the deadline passes."""

from __future__ import annotations

import threading
import time
from collections.abc import Generator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Any

from fournines.clients.verify import Client, Trip, TripError, catalogue
from fournines.clients.verify._public import on_public_vips
from fournines.clients.verify.client import clients, failures
from fournines.errors import WaitError
from fournines.events import Event, Observer, silent
from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.polling import Pacer
from fournines.state import Vault

BOUND = 90.0
"""Seconds for all round trips to succeed, allowing for a cloud that has just recovered."""
GUEST_BOUND = 300.0
"""The least number of seconds for a round trip that creates a guest."""
_AT_ONCE = 3
"""Concurrent attempts. On a busy cloud, all at once make each other time out, again and again."""
_PAUSE = 0.5
_REPORT_S = 1.0


@dataclass(frozen=True, slots=True)
class Verified:
    """The result for one API."""

    service: str
    ok: bool | None
    """None if the service has no round trip."""
    detail: str
    """What was verified, or the last error."""
    seconds: float | None
    """The duration of the successful attempt, or of all failed ones."""

    def as_json(self) -> dict[str, Any]:
        seconds = None if self.seconds is None else round(self.seconds, 3)
        return {"service": self.service, "ok": self.ok, "detail": self.detail, "seconds": seconds}

    def text(self) -> str:
        """The result as one line."""
        match self.ok:
            case True:
                return f"{self.service} {self.seconds or 0:.1f} s: {self.detail}"
            case False:
                return f"{self.service} FAILED: {self.detail}"
            case None:
                return f"{self.service} not verified: {self.detail}"


def apis(cloud: Cloud) -> tuple[str, ...]:
    """The services with a public endpoint, in deployment order. Nova's round trip covers its cells."""
    public = (each.name for each in cloud.services.values() if any(endpoint.public for endpoint in each.endpoints))
    return tuple(name for name in public if not cells.cell_of(name))


def verify(
    cloud: Cloud, vault: Vault, observer: Observer = silent, bound: float = BOUND, *, guests: bool = False
) -> tuple[Verified, ...]:
    """Run every API's round trip and return the results in deployment order. A failed one does not raise.

    With `guests`, the round trips that create a guest follow, if no API has failed. The caller must hold the cloud's
    lock, since concurrent round trips would delete each other's resources.
    """
    found = _verify(cloud, vault, observer, bound, apis(cloud))
    names = tuple(name for name, trip in catalogue().items() if trip.creates_guest and name in cloud.services)
    if guests and names and all(each.ok is not False for each in found):
        found += _verify(cloud, vault, observer, max(bound, GUEST_BOUND), names)
    return found


def _verify(cloud: Cloud, vault: Vault, observer: Observer, bound: float, names: Sequence[str]) -> tuple[Verified, ...]:
    began = time.monotonic()
    trips = {name: catalogue()[name] for name in names if name in catalogue()}
    observer(Event("start", "verify", f"{', '.join(trips)}, through the VIP"))
    run = _Run(cloud, vault, began + bound)
    with closing(run), ThreadPoolExecutor(max(1, len(trips))) as pool:
        awaited = {pool.submit(run.attempt, trip): name for name, trip in trips.items()}
        known: dict[str, Verified] = {}
        while awaited:
            done, _ = wait(awaited, timeout=_REPORT_S, return_when="FIRST_COMPLETED")
            for future in done:
                known[awaited.pop(future)] = found = future.result()
                observer(Event("note", "verify", found.text()))
            if awaited and not done:
                errors = _grouped({name: run.errors[name] for name in awaited.values() if name in run.errors})
                suffix = f"; last error: {errors}" if errors else ""
                seconds = time.monotonic() - began
                observer(Event("wait", "verify", f"{', '.join(awaited.values())}{suffix}", seconds=seconds))
    found = tuple(known.get(name, Verified(name, None, "it has no round trip yet", None)) for name in names)
    failed = [each.service for each in found if each.ok is False]
    text = f"{len(trips) - len(failed)} of {len(trips)} APIs" + (f", failed: {', '.join(failed)}" if failed else "")
    observer(Event("fail" if failed else "done", "verify", text, seconds=time.monotonic() - began))
    return found


def require_verified(found: Sequence[Verified]) -> None:
    """Raises WaitError naming every API that failed, with its last error."""
    if failed := [each for each in found if each.ok is False]:
        seconds = max(each.seconds or 0 for each in failed)
        raise WaitError(
            f"no successful round trip through {', '.join(each.service for each in failed)} within {seconds:.0f} s; "
            f"last error: {_grouped({each.service: each.detail for each in failed})}",
            "see nines status and nines logs HOST SERVICE",
            code="VERIFY-FAILED",
        )


class _Run:
    """The state that the threads of one run share."""

    def __init__(self, cloud: Cloud, vault: Vault, until: float) -> None:
        self._until = until
        self._client = clients(cloud, vault, until)
        self._clients: list[Client] = []
        self._slots = threading.Semaphore(_AT_ONCE)
        self._failures = failures()
        self.errors: dict[str, str] = {}
        """Service -> the error of its last failed attempt."""

    def close(self) -> None:
        """Call after all threads have finished."""
        for each in self._clients:
            each.close()

    @contextmanager
    def _slot(self) -> Generator[None]:
        """Waits for a third of the remaining time at most, so that hung APIs do not fail healthy ones."""
        acquired = self._slots.acquire(timeout=max(0, self._until - time.monotonic()) / 3)
        try:
            yield
        finally:
            if acquired:
                self._slots.release()

    def attempt(self, trip: Trip) -> Verified:
        began = time.monotonic()
        at = self._client()
        self._clients.append(at)
        pacer = Pacer(_PAUSE)
        while True:
            try:
                with self._slot():
                    this_try = time.monotonic()
                    trip.clean(at)
                    detail = trip.go(at) + on_public_vips(at, trip.name)
            except self._failures as error:
                # The deadline cuts requests short, so an earlier error is more informative.
                if trip.name not in self.errors or time.monotonic() < self._until:
                    self.errors[trip.name] = _line(error)
            else:
                return Verified(trip.name, True, detail, time.monotonic() - this_try)
            if time.monotonic() + _PAUSE >= self._until:
                return Verified(trip.name, False, self.errors[trip.name], time.monotonic() - began)
            pacer.sleep(self._until)


def _line(error: Exception) -> str:
    """The request and the root cause, without the wrapper exceptions that repeat them."""
    text = " ".join(str(error).split())
    inner: BaseException = error
    while (deeper := inner.__cause__ or inner.__context__) is not None:
        inner = deeper
    if isinstance(inner, OSError) and inner is not error:
        text = f"{text.partition(': HTTPSConnectionPool')[0]}: {type(inner).__name__}: {inner}"
    elif not isinstance(error, TripError):
        text = f"{type(error).__name__}: {text}"
    return text if len(text) <= 300 else text[:297] + "..."


def _grouped(errors: Mapping[str, str]) -> str:
    """Service -> text, as one line that groups services with the same text."""
    texts: dict[str, list[str]] = {}
    for name, text in errors.items():
        texts.setdefault(text, []).append(name)
    return "; ".join(f"{', '.join(names)}: {text}" for text, names in texts.items())
