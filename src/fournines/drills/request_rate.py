"""The relative CPU speed of a cloud's hosts, and the default probe rate that follows from it."""

from __future__ import annotations

import os
from collections import deque

from fournines.drills.cores import pace
from fournines.model.cloud import Cloud

HOSTS_A_CORE = 2
"""Lab hosts per core up to which probes run at their full rates. Measured on two slow cores with ten hosts and a
guest: about 70% busy at this value, 75 to 92% at 3. Recovery can still saturate them."""


def now(cloud: Cloud) -> float:
    """The hosts' current relative CPU speed: measured for containers, 1 for real hosts.

    Containers are assumed to share this machine's CPUs, even over SSH. If they do not, a drill only waits longer and
    probes less often than it could.
    """
    return pace() if cloud.has_containers else 1.0


def default_rate(cloud: Cloud, cores: float | None = None) -> float:
    """The default multiplier for probe rates: 1, or less when a lab's hosts share few or slow cores with the probes.

    `cores` defaults to this machine's core count times its current relative speed.
    """
    if not cloud.has_containers:
        return 1.0
    if cores is None:
        cores = (os.cpu_count() or 1) * pace()
    return round(min(1.0, HOSTS_A_CORE * cores / len(cloud.hosts)), 2)


class RecentRates:
    """The lowest recent probe rate, for consecutive drills.

    CPUs that were slow recently are likely to slow down again mid-drill, when the rate is fixed. The probes alone can
    then overload a lab for minutes.
    """

    def __init__(self, least: float, drills: int = 10) -> None:
        """Remembers the last `drills` rates. Past rates never lower the result below `least`."""
        self._least = least
        self._recent: deque[float] = deque(maxlen=drills)

    def share(self, usual_now: float) -> float:
        """The rate multiplier for the next drill."""
        self._recent.append(usual_now)
        return min(usual_now, max(self._least, min(self._recent)))
