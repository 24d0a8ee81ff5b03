"""Delay one OSD's disk reads, writes and flushes by 100 ms each.

That is ten times a hard disk's seek. Nothing fails over: the OSD still answers heartbeats, so Ceph keeps it, and every
write with a replica on it waits.
"""

from __future__ import annotations

from fournines.drills.faults._disk import DiskFault


class DiskSlow(DiskFault):
    name = "disk-slow"
    letter = "F"
    service = "ceph-osd"
    bounded = False
    arguments = ("delay_enter=100ms",)
