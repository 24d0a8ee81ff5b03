"""What an idle lab costs: the CPU of each daemon, and a no-op `apply`."""

from __future__ import annotations

import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from bench import nines, row

from fournines.drills import core_usage, cores
from fournines.hosts.lab.cgroups import Group
from fournines.hosts.lab.names import Names
from fournines.hosts.lab.usage import cpu_seconds
from fournines.model import load
from fournines.services import catalogue
from fournines.state import State

WINDOW_S = 120
"""Twice the period of OpenStack's periodic tasks."""


def profile(cloud_name: str, work: Callable[[], object]) -> tuple[float, Counter[str]]:
    """The seconds that the work took, and the cores that each unit used meanwhile, summed over the lab's hosts."""
    lab = Group(Names.of(State(cloud_name)).scope).unified

    def reading() -> core_usage.Reading:
        return core_usage.Reading(time.monotonic(), cores.times(), cpu_seconds(lab))

    before = reading()
    work()
    step, used = core_usage.between(before, reading(), 1), Counter[str]()
    for name, share in step.busy.items():
        used[name.rpartition("/")[2]] += share
    return step.seconds, used


def idle(cloud_name: str) -> float:
    """Prints the busiest units, and returns the cores of the whole lab."""
    _, used = profile(cloud_name, lambda: time.sleep(WINDOW_S))
    del used[core_usage.OUTSIDE]
    row("idle lab", "-", f"{used.total():.3f} cores")
    for unit, share in used.most_common(16):
        row(f"  {unit}", "-", f"{share:.3f} cores")
    return used.total()


def no_op_apply(cloud_name: str, apply: Callable[[], object]) -> float:
    """Prints the fastest of three runs with its CPU time, and returns its seconds."""
    seconds, used = min((profile(cloud_name, apply) for _ in range(3)), key=lambda each: each[0])
    row("no-op apply, best of 3", "-", f"{seconds:.2f} s")
    for unit, share in used.most_common(4):
        row(f"  {unit}", "-", f"{share * seconds:.2f} CPU s")
    return seconds


def main(file: str) -> None:
    cloud = load(Path(file), catalogue())
    if cloud.provider != "lab":
        sys.exit("this benchmark reads the cgroups of a lab")
    idle(cloud.name)
    no_op_apply(cloud.name, lambda: nines("apply", file))


if __name__ == "__main__":
    main(*sys.argv[1:])
