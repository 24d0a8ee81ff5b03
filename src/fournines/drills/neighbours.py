"""Monitors CPU contention from other tenants of a lab's machine throughout a drill.

Checks before and after are not enough: the CPUs can run at half speed for minutes in between.
"""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from statistics import median

from fournines.drills import core_usage, cores
from fournines.hosts.lab.cgroups import Group
from fournines.hosts.lab.names import Names
from fournines.hosts.lab.usage import cpu_seconds
from fournines.model.cloud import Cloud
from fournines.state import State

SLOW = 0.7
"""Relative CPU speed below which the report gets a note: the budgets assume the reference speed."""
STOLEN = 0.03
"""Fraction of the drill's duration above which steal time, which comes in bursts, gets a note."""
_EVERY_S = 2.0
"""A speed sample costs 7 ms of CPU. Reading the cgroups of ten hosts costs 15 to 18 ms at half the reference speed."""
_MIN_SLOW_SAMPLES = 5
"""Slow samples needed for a note. A single slow sample is common."""


def notes(paces: Sequence[float], stolen_s: float, lasted_s: float) -> Iterator[str]:
    """Notes on slow CPUs. `paces`: evenly spaced speed samples. `stolen_s`: steal time per core."""
    if len(slow := [each for each in paces if each < SLOW]) >= _MIN_SLOW_SAMPLES:
        how = f"{median(slow):.0%} of their usual speed for {len(slow) / len(paces):.0%} of the time"
        yield f"CPUs ran at {how}: this machine may have caused delays"
    if stolen_s > STOLEN * lasted_s:
        yield f"hypervisor steal time was {stolen_s:.1f} s per core: this machine may have caused delays"


@contextmanager
def monitoring(cloud: Cloud, state: State, note: Callable[[str], None], file: Path) -> Generator[None]:
    """Record CPU usage into `file` during the block, then pass this module's and `core_usage`'s notes to `note`.

    Does nothing for real hosts, which have their own CPUs. Containers reached over SSH may share this machine's CPUs
    but have no lab cgroups, so only the total usage is recorded for them.
    """
    if not cloud.has_containers:
        yield
        return
    lab = None if cloud.profile.operator_hosts else Group(Names.of(state).scope).unified

    def read() -> core_usage.Reading:
        return core_usage.Reading(time.monotonic(), cores.times(), cpu_seconds(lab) if lab else None)

    steps: list[core_usage.Step] = []
    first, done = read(), threading.Event()

    def record() -> None:
        before = first
        with file.open("a", encoding="utf-8", buffering=1) as lines:
            while not done.wait(_EVERY_S):
                now = read()
                steps.append(core_usage.between(before, now, cores.sample_speed()))
                lines.write(json.dumps(steps[-1].as_json()) + "\n")
                before = now

    recorder = threading.Thread(target=record, name="neighbours", daemon=True)
    recorder.start()
    try:
        yield
    finally:
        done.set()
    recorder.join()
    stolen = (cores.times().stolen - first.machine.stolen) / (os.cpu_count() or 1)
    lasted = time.monotonic() - first.time
    for text in (*notes([step.pace for step in steps], stolen, lasted), *core_usage.notes(steps)):
        note(text)
