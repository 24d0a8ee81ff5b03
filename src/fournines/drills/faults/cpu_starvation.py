"""Saturate a host's CPUs with high-priority busy loops.

The host stays up and responds slowly. The loops have the highest non-real-time priority. Daemons of equal or higher
priority, such as Corosync, are not starved and still report a healthy node. A lab host loses only its own CPU share.

No timer bounds the outage: the slow host gets requests until it takes itself out of service (`outlier.py`).
"""

from __future__ import annotations

from fournines.drills.faults._resource_pressure import PressureFault


class CpuStarvation(PressureFault):
    name = "cpu-starvation"
    letter = "D"
    severs = True
    bounded = False
    program = "hog_cpu.py"
    # CPUWeight applies where systemd uses the cgroup CPU controller, and Nice where it does not.
    properties = ("Nice=-20", "CPUWeight=10000")
