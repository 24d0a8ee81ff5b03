"""The uptime of this host, also in a container."""

import os
import time


def uptime() -> float:
    """Seconds since PID 1 started."""
    with open("/proc/1/stat", encoding="utf-8") as file:
        ticks = int(file.read().rpartition(")")[2].split()[19])
    return time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")
