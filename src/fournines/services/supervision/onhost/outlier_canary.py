"""Measures how much foreign processes, those outside the cloud's units, slow this host down.

Two conditions must hold. First, foreign processes use most of the CPU time: a controller that is busy with the cloud's
own work must not shed it, as that would only overload another. Second, a process of normal priority, like an API
server, has to wait for them. A canary measures this, because load does not show whether the competing work yields. The
canary is a process, as a starved thread would hold the GIL.
"""

import contextlib
import os
import select
import time
from collections.abc import Sequence
from pathlib import Path

WORK_S = 0.01
"""CPU seconds of one sample. More than the time slice that the kernel grants a waking process."""
INTERVAL_S = 1.0
"""Interval between samples, and between readings of the cgroups' CPU usage."""
CGROUPS = Path("/sys/fs/cgroup")


class ForeignProcesses:
    """CPU usage outside `own`, the cloud's units on this host; `*` may stand for the instance of a template."""

    def __init__(self, own: Sequence[str]) -> None:
        self._fixed = [CGROUPS, *(CGROUPS / "system.slice" / unit for unit in own if "@" not in unit)]
        self._templates = [f"system.slice/*.slice/{unit}" for unit in own if "@" in unit]
        self._used: dict[Path, int] = {}
        self._read_at = -INTERVAL_S
        self._dominate = False

    def dominate(self) -> bool:
        """Whether foreign processes used more than half of the recent CPU time. False if that cannot be read."""
        if (now := time.monotonic()) - self._read_at >= INTERVAL_S:
            used = self._read()
            # A restarted unit's counter starts from zero.
            was = {group: usec for group, usec in self._used.items() if usec <= used.get(group, 0)}
            since = {group: usec - was.get(group, 0) for group, usec in used.items()}
            whole = since.pop(CGROUPS, 0)
            self._dominate = bool(self._used) and whole > 2 * sum(since.values())
            self._used, self._read_at = used, now
        return self._dominate

    def _read(self) -> dict[Path, int]:
        """Cgroup -> microseconds."""
        groups = [*self._fixed, *(group for each in self._templates for group in CGROUPS.glob(each))]
        used: dict[Path, int] = {}
        for group in groups:
            # A buffered text file takes more system calls, for each of some 40 units.
            with contextlib.suppress(OSError), open(f"{group}/cpu.stat", "rb", buffering=0) as file:
                used[group] = int(file.read(64).split()[1])
        return used


class Canary:
    """Its child process exits with the parent."""

    def __init__(self) -> None:
        (requests, self._request), (self._reply, replies) = os.pipe(), os.pipe()
        if os.fork() == 0:
            try:
                os.close(self._request)
                _work(requests, replies)
            finally:
                os._exit(0)
        os.close(requests)
        os.close(replies)
        self._requested_at = -INTERVAL_S
        self._pending = False
        self._samples = [WORK_S] * 3

    def slowdown(self, *, sample: bool) -> float:
        """Wall time divided by CPU time; 1 unless `sample` is set. The median of three samples, since a single one may
        hit a burst or an idle core. A running sample counts as soon as it is late. Never blocks. Raises ValueError or
        OSError if the child was killed."""
        if self._pending and select.select([self._reply], [], [], 0)[0]:
            self._pending, self._samples = (
                False,
                [*self._samples[1:], float(os.read(self._reply, 64)) - self._requested_at],
            )
        now = time.monotonic()
        if not sample:
            self._samples = [WORK_S] * 3
        elif not self._pending and now - self._requested_at >= INTERVAL_S:
            self._pending, self._requested_at = True, now
            os.write(self._request, b"?")
        so_far = [*self._samples[1:], now - self._requested_at] if self._pending else self._samples
        return max(sorted(self._samples)[1], sorted(so_far)[1]) / WORK_S


def _work(requests: int, replies: int) -> None:
    """For each request, burn WORK_S of CPU time and reply with the finishing time."""
    os.nice(max(0, -os.nice(0)))
    while os.read(requests, 1):
        end = time.process_time() + WORK_S
        while time.process_time() < end:
            pass
        os.write(replies, repr(time.monotonic()).encode())
