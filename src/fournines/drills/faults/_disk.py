"""Faults of an OSD's disk, as its daemon meets them: each read, write and flush there is answered late, or wrongly.

By strace, which changes what the kernel answers one process (`onhost/tamper_disk.py`). Device mapper or FUSE would have
to be put under the OSD before it starts, and a lab's kernel may have neither; this strikes one that runs, on any host,
and leaves the disk itself alone. Requests by AIO pass as they are: none is acknowledged before the flush behind it.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import Fault
from fournines.drills.faults._daemon import DaemonFault
from fournines.drills.faults._resource_pressure import Burden
from fournines.errors import DrillError
from fournines.hosts import Host, run


class DiskFault(Burden, DaemonFault):
    """Of the first OSD that runs on each target. `arguments`: what is done to each call, as strace's `inject` says it.

    Heal: the disk is as it was, and systemd starts an OSD again that has ended.
    """

    target = "storage"
    units = "ceph-osd@*.service"
    program = "tamper_disk.py"
    properties = ("Type=notify", "NotifyAccess=all")

    def clashes(self, other: Fault) -> bool:
        return isinstance(other, DaemonFault) and other.units == self.units

    def possible(self, targets: Sequence[Host]) -> None:
        super().possible(targets)
        for host in targets:
            if not run(host, ["sh", "-c", "command -v strace || true"]).strip():
                raise DrillError(f"{host.name} has no strace", "nines apply installs it")
