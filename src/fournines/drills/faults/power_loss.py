"""Cut a host's power.

The host dies at once and silently. Its BMC stays up and reports Off, so fencing succeeds; `power-and-bmc-loss` takes
the BMC too. A lab host stays off until the heal. A real host is powered off through its BMC, and a fence with the
reboot action powers it on again.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import Fault, switched_on
from fournines.errors import DrillError
from fournines.hosts import Host, Mains, Power
from fournines.parallel import parallel


class PowerLoss(Fault):
    name = "power-loss"
    letter = "D"
    silences = True

    def possible(self, targets: Sequence[Host]) -> None:
        for host in targets:
            if not isinstance(host, Power):
                raise DrillError(
                    f"cannot cut the power of {host.name}: it has no BMC",
                    "add the host's bmc to the cloud file",
                    code="FAULT-NEEDS-BMC",
                )

    def inject(self, targets: Sequence[Host]) -> None:
        self.possible(targets)
        # In parallel, like a real power failure.
        parallel(_cut, targets)

    def heal(self, targets: Sequence[Host]) -> None:
        parallel(_restore, targets)


def _cut(host: Host) -> None:
    if isinstance(host, Mains):
        host.cut_mains()
    elif isinstance(host, Power):
        host.power_off()


def _restore(host: Host) -> None:
    if isinstance(host, Mains):
        # Even if the host is on: the drill that cut its mains may have been killed at that moment.
        host.restore_mains()
    switched_on(host)
