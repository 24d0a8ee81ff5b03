"""Base class for OSD disk faults: each read, write and flush of the daemon is delayed or fails.

The fault uses strace's syscall injection (`onhost/tamper_disk.py`). Device mapper or FUSE would have to be set up
before the OSD starts, and a lab's kernel may have neither. strace works on a running OSD on any host, and leaves the
disk untouched. AIO requests are not intercepted, but none is acknowledged before the flush that follows it.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import Fault
from fournines.drills.faults._daemon import DaemonFault
from fournines.drills.faults._resource_pressure import PressureFault
from fournines.errors import DrillError
from fournines.hosts import Host, run
from fournines.services.ceph.onhost.ceph_osd_backoff import ABORTS


class DiskFault(PressureFault, DaemonFault):
    """Affects the first running OSD of each target. `arguments` is the action of strace's `--inject`.

    Heal: strace ends, and systemd restarts the OSD if it has exited, without a backoff.
    """

    target = "storage"
    units = "ceph-osd@*.service"
    program = "tamper_disk.py"
    properties = ("Type=notify", "NotifyAccess=all", f"ExecStopPost=/bin/sh -c 'rm -f {ABORTS.format('*')}'")

    def clashes(self, other: Fault) -> bool:
        return isinstance(other, DaemonFault) and other.units == self.units

    def possible(self, targets: Sequence[Host]) -> None:
        super().possible(targets)
        for host in targets:
            if not run(host, ["sh", "-c", "command -v strace || true"]).strip():
                raise DrillError(
                    f"strace is not installed on {host.name}", "nines apply installs it", code="FAULT-NEEDS-STRACE"
                )
