"""Exhaust a host's memory (real hosts only).

Allocations stall on reclaim, or trigger the OOM killer. No timer bounds the outage: the kernel chooses the victims.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults._resource_pressure import PressureFault, refuse_shared
from fournines.hosts import Host


class MemoryPressure(PressureFault):
    name = "memory-pressure"
    letter = "D"
    severs = True
    bounded = False
    program = "hog_memory.py"
    # Exempt from the OOM killer, which would otherwise end the fault.
    properties = ("Type=notify", "NotifyAccess=all", "OOMScoreAdjust=-1000")

    def possible(self, targets: Sequence[Host]) -> None:
        refuse_shared(targets, "memory")
