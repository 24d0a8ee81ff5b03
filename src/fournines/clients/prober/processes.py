"""Starts and controls the prober's processes: one, or several shards of one plan."""

from __future__ import annotations

import contextlib
import json
import math
import os
import select
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from subprocess import PIPE
from typing import IO, Any, cast

from fournines.clients.prober.run import Plan
from fournines.clients.probes import Connections
from fournines.errors import DrillError

READY_S = 90
"""The startup timeout. 45 s is too short on two slow, busy cores."""
LEAD_S = 0.2
"""The delay between all shards being ready and the first request."""
RATE: Mapping[Connections, int] = {"fresh": 100, "kept": 500}
"""Requests per second for one process. These rates use 26 % and 31 % of a core."""


class Processes:
    """A running prober. The caller must call `end`."""

    def __init__(self, plan: Plan) -> None:
        """Start the processes. Raises DrillError if they do not become ready (login refused, CA file missing)."""
        self._all: list[_Process] = []
        try:
            self._all.extend(_Process(shard) for shard in _shards(plan))
            for process in self._all:
                process.receive("ready", READY_S)
        except BaseException:
            self.end()
            raise

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self._all]

    def begin(self) -> float:
        """Start probing shortly, and return the time of the first request."""
        t0 = round(time.monotonic() + LEAD_S, 6)
        for process in self._all:
            process.send(t0=t0)
        return t0

    def check(self) -> None:
        """Raises DrillError if a process has died."""
        for process in self._all:
            process.check()

    def no_more(self) -> None:
        """Stop starting new requests."""
        for process in self._all:
            process.no_more()

    def ended(self, bound: float) -> Sequence[Any]:
        """Each process's final report. Raises DrillError if one does not finish within `bound` seconds."""
        return [process.receive("ended", bound) for process in self._all]

    def end(self) -> None:
        for process in self._all:
            process.end()


def _shards(plan: Plan) -> list[Plan]:
    """One plan per process: as many as the rate needs, at most one per available core."""
    rate = sum(1 / beat.interval_s for beat in plan.beats)
    shards = max(1, min(math.ceil(rate / RATE[plan.connections]), len(os.sched_getaffinity(0))))
    return [replace(plan, shard=shard, shards=shards) for shard in range(shards)]


class ProberProcess:
    """A prober that exchanges JSON lines. Its standard error goes to `errors`; `code` is that of its death."""

    def __init__(self, argv: Sequence[str], errors: Path, name: str, *, code: str) -> None:
        self._errors, self._name, self._code = errors, name, code
        with errors.open("ab") as file:
            # In a session of its own, away from Ctrl-C: the drill must heal its fault first.
            self._process = subprocess.Popen(argv, stdin=PIPE, stdout=PIPE, stderr=file, start_new_session=True)
        self._stdin, self._stdout = cast("IO[bytes]", self._process.stdin), cast("IO[bytes]", self._process.stdout)
        self.pid = self._process.pid

    def send(self, **data: object) -> None:
        self._write(json.dumps(data) + "\n")

    def no_more(self) -> None:
        with contextlib.suppress(BrokenPipeError):
            self._stdin.close()

    def check(self) -> None:
        if self._process.poll() is not None:
            raise self._died()

    def end(self) -> None:
        self._kill()
        for pipe in (self._stdin, self._stdout):
            with contextlib.suppress(BrokenPipeError):
                pipe.close()

    def _kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def _write(self, text: str) -> None:
        with contextlib.suppress(BrokenPipeError):  # The next read reports the cause.
            self._stdin.write(text.encode())
            self._stdin.flush()

    def _died(self) -> DrillError:
        died = f"{self._name} exited unexpectedly (exit {self._process.wait(5)})"
        last = self._errors.read_text(errors="replace").strip().rpartition("\n")[2] or "no error output"
        return DrillError(f"{died}: {last}", f"see {self._errors}", code=self._code)


class _Process(ProberProcess):
    """One shard: a running `fournines.clients.prober.run`."""

    def __init__(self, plan: Plan) -> None:
        """Start the process. Its standard error goes to `prober.err`, next to the samples."""
        argv = [sys.executable, "-m", "fournines.clients.prober.run"]
        super().__init__(argv, plan.samples.with_name("prober.err"), "the prober", code="PROBER-DIED")
        self._buffer = b""
        self._write(plan.as_line())

    def receive(self, key: str, bound: float) -> Any:
        """The value of `key` in the process's next output line, within `bound` seconds."""
        until, out = time.monotonic() + bound, self._stdout.fileno()
        while b"\n" not in self._buffer:
            left = until - time.monotonic()
            if left <= 0 or not select.select([out], [], [], left)[0]:
                raise DrillError(
                    f"the prober did not report {key!r} within {bound:g} s", f"see {self._errors}", code="PROBER-STUCK"
                )
            more = os.read(out, 65536)
            if not more:
                raise self._died()
            self._buffer += more
        line, _, self._buffer = self._buffer.partition(b"\n")
        data: dict[str, Any] = json.loads(line)
        if key not in data:
            raise DrillError(
                f"the prober could not start: {data.get('failed', data)}",
                "see nines status",
                code="PROBER-START-FAILED",
            )
        return data[key]
