"""Continuously running probers, and the pipe that carries their samples.

A drill writes its samples to a file, as evidence. A watch stores none: a named pipe takes the place of that file. Each
line is shorter than PIPE_BUF, so writes are atomic, and the pipe buffers 64 KiB. The probers' error log is truncated
when it grows too large.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
from typing import Self

from fournines.clients.prober.processes import Processes
from fournines.clients.prober.run import Plan
from fournines.clients.prober.samples import Sample, parse
from fournines.errors import DrillError

POLL_S = 0.5
_READ = 1 << 20
_MAX_LOG_BYTES = 1 << 20
"""The size limit of the error log, in bytes."""
_STUCK_S = 30.0
"""A prober is stuck if it sends no sample for this long beyond the longest interval plus deadline."""


class ContinuousProbers:
    """Running probers. A context manager that always terminates them on exit.

    Read-only probes need no cleanup, and probers exit on their own if their parent is killed.
    """

    def __init__(self, plan: Plan) -> None:
        """Start the probers; `plan.samples` must not exist. Raises DrillError if they do not become ready."""
        os.mkfifo(plan.samples, 0o600)
        # O_RDWR: a prober's open finds a reader at once, and the last writer's exit causes no EOF.
        self._pipe = os.open(plan.samples, os.O_RDWR | os.O_NONBLOCK)
        self._errors = plan.samples.with_name("prober.err")
        self._tail = b""
        slowest = max(beat.interval_s + beat.deadline_s for beat in plan.beats)
        self._max_idle_polls = int((slowest + _STUCK_S) / POLL_S)
        self._idle_polls = 0
        folder = os.open(plan.samples.parent, os.O_RDONLY)
        with contextlib.ExitStack() as started:
            started.callback(os.close, self._pipe)
            started.callback(os.close, folder)
            # systemd-tmpfiles removes files that are unmodified for ten days, except in locked folders.
            fcntl.flock(folder, fcntl.LOCK_SH)
            self._processes = Processes(plan)
            started.callback(self._processes.end)
            self._processes.begin()
            self._started = started.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._started.close()

    @property
    def pids(self) -> list[int]:
        return self._processes.pids

    def samples(self) -> list[Sample]:
        """The samples completed since the last call. Waits at most `POLL_S` for one.

        Raises DrillError if a prober is dead or stuck, so that missing samples are not mistaken for uptime.
        """
        self._processes.check()
        self._trim()
        # Count polls instead of seconds, so that a suspended machine does not look like a stuck prober.
        self._idle_polls = 0 if select.select([self._pipe], [], [], POLL_S)[0] else self._idle_polls + 1
        if self._idle_polls > self._max_idle_polls:
            raise DrillError(
                f"the prober sent no sample for {self._idle_polls * POLL_S:g} s",
                f"see {self._errors}",
                code="PROBER-STUCK",
            )
        with contextlib.suppress(BlockingIOError):
            self._tail += os.read(self._pipe, _READ)
        *lines, self._tail = self._tail.split(b"\n")
        return list(parse(line.decode() for line in lines))

    def _trim(self) -> None:
        if self._errors.stat().st_size > _MAX_LOG_BYTES:
            # Probers open the file with O_APPEND, so they continue at its new end.
            os.truncate(self._errors, 0)
