"""Kill the QEMU process of every guest on a host with SIGKILL.

The heal does nothing: instance HA must restart the guests in place.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import Fault
from fournines.hosts import Host, run

_KILL = """
pids=$(pgrep --full -- '^[^ ]*qemu-system[^ ]* .*-uuid ') || { echo 'no guest is running' >&2; exit 1; }
kill -KILL $pids
"""


class InstanceKill(Fault):
    name = "instance-kill"
    letter = "H"
    service = "nova-compute"
    ends_guests = True
    target = "guests"

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            run(host, ["sh", "-ec", _KILL])

    def heal(self, targets: Sequence[Host]) -> None:
        return
