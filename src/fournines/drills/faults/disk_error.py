"""An OSD's disk dies under it: reads, writes and flushes end with EIO, also each time that the OSD is started again."""

from __future__ import annotations

from fournines.drills.faults._disk import DiskFault


class DiskError(DiskFault):
    """The OSD ends itself at its first flush, and is missed as one that was killed."""

    name = "disk-error"
    letter = "F"
    stops = "ceph-osd"
    arguments = ("error=EIO",)
