"""What strangers take of a lab's cores while a drill runs. A look before it and one after found nothing wrong with a
drill in whose middle all daemons took twice their usual time, for minutes."""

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
"""Share of their usual speed below which cores are worth a word: budgets are for those on which they were measured."""
STOLEN = 0.03
"""Share of a drill's time from which it is worth a word that a hypervisor took the cores. It does so in bursts."""
_EVERY_S = 2.0
"""A glimpse takes 7 ms of a core; the cgroups of ten hosts took 15 to 18 ms of one of half the usual speed."""
_LOOKS = 5
"""So many must have found them slow: a single one often does."""


def notes(paces: Sequence[float], stolen_s: float, lasted_s: float) -> Iterator[str]:
    """`paces`: of the cores, at even steps. `stolen_s`: for so long each of them was somebody else's."""
    if len(slow := [each for each in paces if each < SLOW]) >= _LOOKS:
        how = f"{median(slow):.0%} of their usual speed for {len(slow) / len(paces):.0%} of the time"
        yield f"cores had {how}: what came late may be this machine's doing"
    if stolen_s > STOLEN * lasted_s:
        yield f"this machine's hypervisor took the cores for {stolen_s:.1f} s: what came late may be its doing"


@contextmanager
def watched(cloud: Cloud, state: State, note: Callable[[str], None], file: Path) -> Generator[None]:
    """`note` hears the `notes` of that time at its end, and those of `core_usage`, whose steps go into the file as
    they come. Nothing of real hosts, whose cores are not this machine's. Containers that are reached over SSH may share
    them, but have no cgroups of a lab: there it is known how busy the cores were, and not with what."""
    if cloud.fidelity != "container":
        yield
        return
    lab = None if cloud.profile.operator_hosts else Group(Names.of(state).scope).unified

    def read() -> core_usage.Reading:
        return core_usage.Reading(time.monotonic(), cores.times(), cpu_seconds(lab) if lab else None)

    steps: list[core_usage.Step] = []
    first, over = read(), threading.Event()

    def look() -> None:
        before = first
        with file.open("a", encoding="utf-8", buffering=1) as lines:
            while not over.wait(_EVERY_S):
                now = read()
                steps.append(core_usage.between(before, now, cores.glimpse()))
                lines.write(json.dumps(steps[-1].as_json()) + "\n")
                before = now

    looking = threading.Thread(target=look, name="neighbours", daemon=True)
    looking.start()
    try:
        yield
    finally:
        over.set()
    looking.join()
    stolen = (cores.times().stolen - first.machine.stolen) / (os.cpu_count() or 1)
    lasted = time.monotonic() - first.time
    for text in (*notes([step.pace for step in steps], stolen, lasted), *core_usage.notes(steps)):
        note(text)
