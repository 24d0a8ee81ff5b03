"""Kill one Ceph OSD with SIGKILL."""

from __future__ import annotations

from fournines.drills.faults.kill import Kill


class OsdKill(Kill):
    name = "osd-kill"
    letter = "O"
    target = "storage"
    stops = "ceph-osd"
    units = "ceph-osd@*.service"
