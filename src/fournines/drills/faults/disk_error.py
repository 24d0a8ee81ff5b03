"""Fail one OSD's disk reads, writes and flushes with EIO.

The errors persist across restarts. The OSD aborts at its first flush, and is detected like a killed one.
"""

from __future__ import annotations

from fournines.drills.faults._disk import DiskFault


class DiskError(DiskFault):
    name = "disk-error"
    letter = "F"
    stops = "ceph-osd"
    arguments = ("error=EIO",)
