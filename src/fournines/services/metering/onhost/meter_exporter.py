"""Polls on a schedule that all hosts share, and serves the results in Prometheus' text format.

Invariants, on which `fournines.ops.usage` relies:

- A sample's timestamp is the start of its polling interval, a multiple of the interval's length. However often and by
  whomever it is scraped, it stands for that interval only.
- A poll is published completely or not at all, with a sample of `POLLED`. So "no resources" differs from "not polled".
"""

import contextlib
import json
import logging
import sys
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple

POLLED = "ceilometer_polled_seconds"
"""For each kind of resource that was polled: the length of the interval."""
_ATTEMPTS = 6
"""In each interval, so that an API's failover leaves no gap."""
_STUCK_INTERVALS = 10


class Reading(NamedTuple):
    meter: str
    project: str
    resource: str
    name: str
    value: float


Read = Callable[[int], Iterable[Reading] | None]
"""Polls for the interval that starts at that time. None: there is no result before the next interval."""


def _quoted(text: str) -> str:
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("\0", "") + '"'


def exposition(kind: str, readings: Iterable[Reading], start: int, interval: int) -> bytes:
    series = {
        f"ceilometer_{each.meter.replace('.', '_')}{{project={_quoted(each.project)},"
        f"resource={_quoted(each.resource)},resource_name={_quoted(each.name)}}}": each.value
        for each in readings
    }
    series[f"{POLLED}{{kind={_quoted(kind)}}}"] = interval
    return "".join(f"{name} {value} {start * 1000}\n" for name, value in series.items()).encode(errors="replace")


class Rates:
    """Turns counters into their mean rate since the previous interval."""

    def __init__(self, interval: int) -> None:
        self._interval = interval
        self._start: int | None = None
        self._counters: dict[tuple[str, str], float] = {}

    def of(self, readings: list[Reading], start: int) -> list[Reading] | None:
        """None unless the previous interval was polled too. A counter that is new or has fallen began at zero."""
        before, adjacent = self._counters, self._start == start - self._interval
        self._start, self._counters = start, {(each.meter, each.resource): each.value for each in readings}
        rates: list[Reading] = []
        for each in readings:
            grown = each.value - before.get((each.meter, each.resource), 0)
            rate = (grown if grown >= 0 else each.value) / self._interval
            rates.append(each._replace(meter=f"{each.meter}.rate", value=rate))
        return rates if adjacent else None


class Poller:
    """Polls one kind of resource."""

    def __init__(self, kind: str, read: Read, interval: int) -> None:
        self.kind, self._read, self._interval = kind, read, interval
        self.text = b""
        self.attempted = self._succeeded = time.monotonic()
        self._held_until = 0.0
        self._error = ""

    def run(self) -> None:
        while True:
            start = int(time.time()) // self._interval * self._interval
            done = self.poll(start)
            while start <= (now := time.time()) < start + self._interval:
                time.sleep(min(start + self._interval - now, self._interval / _ATTEMPTS))
                if not done:
                    break

    def poll(self, start: int) -> bool:
        self.attempted = time.monotonic()
        try:
            readings = self._read(start)
            text = b"" if readings is None else exposition(self.kind, readings, start, self._interval)
        except Exception as error:
            self._error = " ".join(f"{type(error).__name__}: {error}".split())[:200]
            logging.getLogger("ceilometer").warning("cannot poll %s: %s", self.kind, self._error)
            return False
        # The previous result may have come late, and must stay until every replica has scraped it.
        time.sleep(max(0, self._held_until - time.monotonic()))
        self.text, self._succeeded, self._error = text, time.monotonic(), ""
        self._held_until = self._succeeded + self._interval / 2
        if (took := self._succeeded - self.attempted) > self._interval:
            self._error = f"a poll takes {took:.0f} s, longer than interval_seconds"
        return True

    def problem(self) -> str:
        """Why intervals are being missed; empty if none is."""
        return self._error or "no response" if time.monotonic() - self._succeeded > 2 * self._interval else ""


def serve(address: tuple[str, int], reads: Mapping[str, Read], interval: int) -> None:
    """Serves /metrics, and the facts at any other path. Exits if a poll hangs, so that systemd starts afresh."""
    pollers = [Poller(kind, read, interval) for kind, read in reads.items()]

    class Handler(BaseHTTPRequestHandler):
        timeout = 30

        def do_GET(self) -> None:
            if self.path == "/metrics":
                body = b"".join(each.text for each in pollers)
            else:
                body = json.dumps({"failing": {each.kind: why for each in pollers if (why := each.problem())}}).encode()
            self.send_response(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
            self.send_header("Content-Length", str(len(body)))
            with contextlib.suppress(OSError):
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            """Scrapes are not logged."""

    server = ThreadingHTTPServer(address, Handler)
    threading.Thread(target=server.serve_forever, args=(interval,), daemon=True).start()
    for each in pollers:
        threading.Thread(target=each.run, daemon=True).start()
    while True:
        time.sleep(interval)
        if stuck := [each.kind for each in pollers if time.monotonic() - each.attempted > _STUCK_INTERVALS * interval]:
            sys.exit(f"the poll of {', '.join(stuck)} hangs")
