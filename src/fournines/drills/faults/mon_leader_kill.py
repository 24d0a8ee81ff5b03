"""Kill the leading Ceph monitor with SIGKILL.

Block I/O needs no monitor while the cluster map is unchanged.
"""

from __future__ import annotations

from fournines.drills.faults.kill import Kill


class MonLeaderKill(Kill):
    name = "mon-leader-kill"
    letter = "A"
    target = "mon-leader"
    stops = "ceph"
    units = "ceph-mon@*.service"
