"""How fast a cloud's cores are, and how much a drill's probes ask when nobody says."""

from __future__ import annotations

import os
from collections import deque

from fournines.drills.cores import pace
from fournines.model.cloud import Cloud

HOSTS_A_CORE = 2
"""Beside so many hosts of a lab a core is given the probes at their own rates. Measured: ten hosts and a guest keep
two slow cores some 70 % busy that way, 75 to 92 % with three. What recovers can still fill them."""


def now(cloud: Cloud) -> float:
    """How fast its hosts' cores are, of what is usual: known where they are this machine's. Containers are taken to
    share them, also over SSH; if they do not, a drill only waits longer and probes less often than it could."""
    return pace() if cloud.fidelity == "container" else 1.0


def usual(cloud: Cloud, cores: float | None = None) -> float:
    """Share of the probes' own rates: all of it, but where a lab's hosts share few or slow cores with those who ask
    them. `cores`: else this machine's, each as far as it has its usual speed now."""
    if cloud.fidelity != "container":
        return 1.0
    if cores is None:
        cores = (os.cpu_count() or 1) * pace()
    return round(min(1.0, HOSTS_A_CORE * cores / len(cloud.hosts)), 2)


class Lately:
    """`usual` for drills that follow each other. Cores that were slow of late will be again, in the middle of a drill,
    where nobody asks less any more: the probes alone then kept a lab overloaded for minutes."""

    def __init__(self, least: float, drills: int = 10) -> None:
        """What was before lowers no share below `least`, and is forgotten after so many `drills`."""
        self._least = least
        self._seen: deque[float] = deque(maxlen=drills)

    def share(self, usual_now: float) -> float:
        """For the next drill."""
        self._seen.append(usual_now)
        return min(usual_now, max(self._least, min(self._seen)))
