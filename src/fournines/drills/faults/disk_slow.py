"""An OSD's disk takes a tenth of a second more for each read, write and flush: ten times a hard disk's seek."""

from __future__ import annotations

from fournines.drills.faults._disk import DiskFault


class DiskSlow(DiskFault):
    """Nothing fails over: Ceph keeps an OSD that answers its heartbeats, and each write with a copy there waits."""

    name = "disk-slow"
    letter = "F"
    service = "ceph-osd"
    bounded = False
    arguments = ("delay_enter=100ms",)
