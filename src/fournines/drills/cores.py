"""This machine's current CPU speed, relative to the machine on which the lab's figures were measured.

Rented machines share their cores with other tenants: the speed can vary by a factor of four within an hour.
"""

from __future__ import annotations

import os
import time
from dataclasses import dataclass
from pathlib import Path
from statistics import median

_ROUNDS = 200_000
_MEASURED_S = 0.0066
"""Reference time for `_ROUNDS` additions in CPython 3.11."""
_TIMES, _APART_S = 10, 0.05
"""Several samples, because contention changes within a second."""


def pace() -> float:
    """Relative speed: 1 is the reference or faster, 0.5 is half as fast. Takes about a second."""
    samples: list[float] = []
    for _ in range(_TIMES):
        time.sleep(_APART_S)
        samples.append(sample_speed())
    return median(samples)


def sample_speed() -> float:
    """A single sample of `pace`."""
    return min(1.0, _MEASURED_S / _work())


@dataclass(frozen=True, slots=True)
class Times:
    """CPU seconds since boot, summed over all cores."""

    busy: float
    idle: float
    """Includes iowait."""
    stolen: float
    """Hypervisor steal time, which `pace` does not measure."""


def times(stat: Path = Path("/proc/stat")) -> Times:
    """Source: proc_stat(5)."""
    ticks, per_second = stat.read_text(encoding="ascii").split()[1:9], os.sysconf("SC_CLK_TCK")
    user, nice, system, idle, iowait, irq, softirq, steal = (int(each) / per_second for each in ticks)
    return Times(busy=user + nice + system + irq + softirq, idle=idle + iowait, stolen=steal)


def _work() -> float:
    """CPU time of the benchmark loop, excluding time spent preempted."""
    began, total = time.thread_time(), 0
    for number in range(_ROUNDS):
        total += number
    return time.thread_time() - began
