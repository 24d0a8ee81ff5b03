"""How fast this machine is now, of that on which a lab's figures were measured. Machines that are rented share their
cores with strangers: the same one has been four times slower from one hour to the next."""

from __future__ import annotations

import os
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import median

_ROUNDS = 200_000
_MEASURED_S = 0.0066
"""For so many additions in CPython 3.11."""
_TIMES, _APART_S = 10, 0.05
"""What a neighbour takes changes within a second."""


def pace() -> float:
    """1 as fast or faster, 0.5 half as fast. Takes about a second."""
    seen: list[float] = []
    for _ in range(_TIMES):
        time.sleep(_APART_S)
        seen.append(glimpse())
    return median(seen)


def glimpse() -> float:
    """As `pace`, of one moment."""
    return min(1.0, _MEASURED_S / _work())


@dataclass(frozen=True, slots=True)
class Times:
    """Seconds since this machine's boot, all cores together."""

    busy: float
    idle: float
    """Also while they waited for a disk."""
    stolen: float
    """A core had work and its hypervisor ran somebody else. `pace` does not see these."""


def times(stat: Path = Path("/proc/stat")) -> Times:
    """Source: proc_stat(5)."""
    ticks, a_second = stat.read_text(encoding="ascii").split()[1:9], os.sysconf("SC_CLK_TCK")
    user, nice, system, idle, iowait, irq, softirq, steal = (int(each) / a_second for each in ticks)
    return Times(busy=user + nice + system + irq + softirq, idle=idle + iowait, stolen=steal)


def _work() -> float:
    """Seconds that a core spent on it: what it did for others meanwhile does not count."""
    began, total = time.thread_time(), 0
    for number in range(_ROUNDS):
        total += number
    return time.thread_time() - began
