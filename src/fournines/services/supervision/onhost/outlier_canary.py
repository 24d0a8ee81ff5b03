"""How much strangers slow this host down: programs that are none of the cloud's own.

Two things must be so. Strangers use most of what the host computes: a controller that is busy with its own work must
keep it, for it would be another one's. And a program of ordinary priority, as an API's server is one, waits for them.
That is tried, for load is the same behind work that gives way and work that does not; by a process of its own, for a
thread would starve with the interpreter's lock in its hand.
"""

import contextlib
import os
import select
import time
from collections.abc import Sequence
from pathlib import Path

WORK = 0.01
"""Seconds of a processor that a try takes. More than the kernel gives at once to whoever wakes up."""
EVERY = 1.0
"""Seconds from one try, or one look at who computes, to the next."""
CGROUPS = Path("/sys/fs/cgroup")


class Strangers:
    """`own`: the cloud's units on this host; `*` may stand for the instance of a template."""

    def __init__(self, own: Sequence[str]) -> None:
        self._own = own
        self._used: dict[Path, int] = {}
        self._looked_at = -EVERY
        self._prevail = False

    def prevail(self) -> bool:
        """Whether they used more than half of what was computed here of late. Not where that cannot be read."""
        if (now := time.monotonic()) - self._looked_at >= EVERY:
            used = self._read()
            # A unit that was started again counts from nothing.
            was = {group: usec for group, usec in self._used.items() if usec <= used.get(group, 0)}
            since = {group: usec - was.get(group, 0) for group, usec in used.items()}
            whole = since.pop(CGROUPS, 0)
            self._prevail = bool(self._used) and whole > 2 * sum(since.values())
            self._used, self._looked_at = used, now
        return self._prevail

    def _read(self) -> dict[Path, int]:
        """Cgroup -> microseconds."""
        groups, units = [CGROUPS], CGROUPS / "system.slice"
        for unit in self._own:
            groups += units.glob(f"*.slice/{unit}") if "@" in unit else [units / unit]
        used: dict[Path, int] = {}
        for group in groups:
            with contextlib.suppress(OSError):
                used[group] = int((group / "cpu.stat").read_text(encoding="ascii").split()[1])
        return used


class Canary:
    """Its process ends with that which made it."""

    def __init__(self) -> None:
        (asked, self._ask), (self._answer, answers) = os.pipe(), os.pipe()
        if os.fork() == 0:
            try:
                os.close(self._ask)
                _work(asked, answers)
            finally:
                os._exit(0)
        os.close(asked)
        os.close(answers)
        self._asked_at = -EVERY
        self._waits = False
        self._took = [WORK] * 3

    def slowdown(self, *, tries: bool) -> float:
        """How many times as long as it computes a program takes; 1 where nothing `tries` it. The median of three
        tries, for one alone may meet a burst, or a processor that is free; one that is under way counts as soon as it
        is late. Never waits. Raises ValueError or OSError where the process has been ended."""
        if self._waits and select.select([self._answer], [], [], 0)[0]:
            self._waits, self._took = False, [*self._took[1:], float(os.read(self._answer, 64)) - self._asked_at]
        now = time.monotonic()
        if not tries:
            self._took = [WORK] * 3
        elif not self._waits and now - self._asked_at >= EVERY:
            self._waits, self._asked_at = True, now
            os.write(self._ask, b"?")
        so_far = [*self._took[1:], now - self._asked_at] if self._waits else self._took
        return max(sorted(self._took)[1], sorted(so_far)[1]) / WORK


def _work(asked: int, answers: int) -> None:
    """For each question, and says when it was done."""
    os.nice(max(0, -os.nice(0)))
    while os.read(asked, 1):
        end = time.process_time() + WORK
        while time.process_time() < end:
            pass
        os.write(answers, repr(time.monotonic()).encode())
