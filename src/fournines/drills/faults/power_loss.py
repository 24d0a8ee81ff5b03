"""Power loss: the host dies at once and silently, while its BMC lives and reports Off, so fencing succeeds.

A lab's host stays off until the heal. A real one is switched off through its BMC, and a fence that reboots powers it on
again. `power-and-bmc-loss` takes the BMC too.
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
                    f"nines cannot cut the power of {host.name}: it has no BMC", "give the host a bmc in the spec"
                )

    def inject(self, targets: Sequence[Host]) -> None:
        self.possible(targets)
        # As the mains go and come: for all at the same time.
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
        # Also of one that is on: whoever cut them may have been killed just then.
        host.restore_mains()
    switched_on(host)
