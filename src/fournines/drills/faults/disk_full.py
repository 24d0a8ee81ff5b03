"""Fill the file system of a host's database, or else of /var/lib (real hosts only).

The member cannot commit, and may wait for space forever. No timer bounds the outage: the member stays in the cluster
until its host takes itself out of service (`outlier.py`).
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults._resource_pressure import PressureFault, refuse_shared
from fournines.hosts import Host


class DiskFull(PressureFault):
    name = "disk-full"
    letter = "C"
    target = "writer"
    stops = "galera"
    hangs = True
    bounded = False
    program = "fill_disk.py"
    arguments = ("/var/lib/mysql", "/var/lib")
    properties = ("Type=notify", "NotifyAccess=all")

    def possible(self, targets: Sequence[Host]) -> None:
        refuse_shared(targets, "disk")
