"""The open-loop scheduler for host probes: rounds of requests start at fixed times, and each round yields a sample.

The protocol is JSON lines. Standard input carries `{"clock": n}` at any time and `{"t0": T}` once; EOF means stop, so
the program also stops when its caller dies. Standard output carries `{"ready": true}` or `{"failed": why}`, `{"clock":
n, "here": now}`, `{"sample": {...}}`, and finally `{"ended": {...}}`. Times are this host's CLOCK_MONOTONIC; the caller
converts them.

Round k starts at T + k * interval, and succeeds if all its requests complete within the deadline. Otherwise its sample
is sent at the deadline, and again with `late` if it completes after all.
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import resource
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

TICK_S = 0.02
STALL_S = 0.1


class Channel:
    """Reads and writes protocol lines in separate threads, so that a slow reader cannot delay a round."""

    def __init__(self) -> None:
        self.stop = threading.Event()
        self._begun = threading.Event()
        self._t0 = 0.0
        self._lines: queue.SimpleQueue[str | None] = queue.SimpleQueue()
        self._writer = threading.Thread(target=self._write)
        self._writer.start()
        threading.Thread(target=self._read, daemon=True).start()

    def send(self, **data: Any) -> None:
        self._lines.put(json.dumps(data, separators=(",", ":")))

    def t0(self) -> float:
        """Wait for the start time of the first round, and return it."""
        self._begun.wait()
        return self._t0

    def close(self) -> None:
        """Flush all output."""
        self._lines.put(None)
        self._writer.join()

    def _write(self) -> None:
        while (line := self._lines.get()) is not None:
            try:
                print(line, flush=True)
            except OSError:
                os._exit(1)  # the caller is gone

    def _read(self) -> None:
        for line in iter(sys.stdin.buffer.readline, b""):
            message = json.loads(line)
            if "clock" in message:
                self.send(clock=message["clock"], here=time.monotonic())
            if "t0" in message:
                self._t0 = float(message["t0"])
                self._begun.set()
        if not self._begun.is_set():
            os._exit(0)  # the main thread may hang in a library that waits for its cluster
        self.stop.set()


@dataclass(slots=True)
class Round:
    """The requests of one scheduled start."""

    seq: int
    intended: float
    start: float
    left: int
    """Requests still pending."""
    end: float = 0.0
    """When its sample was sent; 0 until then."""
    error: str = ""
    detail: str = ""


class BusyError(Exception):
    """The round's slot is still occupied by a pending request."""


class Scheduler:
    """Starts rounds and reports their outcomes."""

    def __init__(self, channel: Channel, interval_s: float, deadline_s: float, width: int) -> None:
        """`width` is the number of requests per round."""
        self._channel = channel
        self._interval_s = interval_s
        self._deadline_s = deadline_s
        self._width = width
        self._lock = threading.Lock()
        self._open: dict[int, Round] = {}

    def run(self, t0: float, begin: Callable[[Round], None], drain_s: float) -> dict[str, Any]:
        """Run until stopped, then wait up to `drain_s` seconds for pending rounds. Returns the final report.

        `begin` starts a round's requests without waiting. It either raises BusyError before starting any, or calls
        `complete` once for each, from any thread.
        """
        # Raise the CPU priority. With autogroup scheduling, nice values only apply within a session.
        with contextlib.suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, 0, -15)
        with contextlib.suppress(OSError), open("/proc/self/autogroup", "w", encoding="ascii") as file:
            file.write("-15")
        stalls: list[tuple[float, float]] = []
        seq, open_max = 0, 0
        while not self._channel.stop.is_set():
            now, due = time.monotonic(), t0 + seq * self._interval_s
            if now >= due:
                self._begin(Round(seq, due, now, self._width), begin)
                seq += 1
                open_max = max(open_max, len(self._open))
                continue
            self._expire(now)
            until = now + min(due - now, TICK_S)
            self._channel.stop.wait(until - now)
            if (over := time.monotonic() - until) > STALL_S:
                stalls.append((until, over))
        end = time.monotonic() + drain_s
        while self._open and time.monotonic() < end:
            self._expire(time.monotonic())
            time.sleep(TICK_S)
        self._expire(float("inf"))
        used = resource.getrusage(resource.RUSAGE_SELF)
        cpu_s = round(used.ru_utime + used.ru_stime, 3)
        return {"stalls": stalls, "open_max": open_max, "cpu_s": cpu_s, "unanswered": len(self._open)}

    def complete(self, one: Round, error: str = "", detail: str = "") -> None:
        """Record that one request of the round is done, with `error` if it failed."""
        now = time.monotonic()
        with self._lock:
            one.left -= 1
            if error and not one.error:
                one.error, one.detail = error, detail
            if one.left:
                return
            self._open.pop(one.seq, None)
            overdue = now - one.intended > self._deadline_s
            reported = one.end > 0
            one.end = one.end or now
        if reported and one.error:
            return  # already reported as a timeout
        if overdue and not one.error:
            self._report(one, "deadline", f"completed after {now - one.intended:.2f} s", late=now)
        else:
            self._report(one, one.error, one.detail)

    def _begin(self, one: Round, begin: Callable[[Round], None]) -> None:
        with self._lock:
            self._open[one.seq] = one
        try:
            begin(one)
        except BusyError as error:
            with self._lock:
                del self._open[one.seq]
            one.end = time.monotonic()
            self._report(one, "deadline", str(error))

    def _expire(self, now: float) -> None:
        with self._lock:
            overdue = [one for one in self._open.values() if not one.end and now - one.intended > self._deadline_s]
            for one in overdue:
                one.end = time.monotonic()
        for one in overdue:
            self._report(one, "deadline", "")

    def _report(self, one: Round, error: str, detail: str, late: float | None = None) -> None:
        sample = {"seq": one.seq, "intended": one.intended, "start": one.start, "end": one.end, "ok": not error}
        more = {"error": error, "detail": detail[:300], "late": late}
        self._channel.send(sample=sample | {key: value for key, value in more.items() if value})
