"""Cut the power of a host and its BMC, so that fencing fails.

This models a failure of the power supplies or their feed. The BMC is first cut off from the hosts that fence, as in
`fence-device-dead`. The operator still reaches it, which lets the heal power the host on. Whatever waits for a fence
(guests, instance HA) stays down until the heal, or until `nines lost HOST`.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Self

from fournines.drills.faults import Fault, Means
from fournines.drills.faults.fence_device_dead import FenceDeviceDead
from fournines.drills.faults.power_loss import PowerLoss
from fournines.hosts import Host


class PowerAndBmcLoss(Fault):
    name = "power-and-bmc-loss"
    letter = "X"
    silences = True
    blocks = True
    unfenced = True
    target = "guests"
    _bmc = FenceDeviceDead()
    _power = PowerLoss()

    def equipped(self, means: Means, names: Sequence[str]) -> Self:
        """Raises DrillError for a host without a BMC."""
        equipped = copy.copy(self)
        equipped._bmc = self._bmc.equipped(means, names)
        return equipped

    def clashes(self, other: Fault) -> bool:
        return other.name in (self.name, self._bmc.name)

    def possible(self, targets: Sequence[Host]) -> None:
        self._power.possible(targets)

    def inject(self, targets: Sequence[Host]) -> None:
        self._bmc.inject(targets)
        self._power.inject(targets)

    def heal(self, targets: Sequence[Host]) -> None:
        """Heal the filter first, so that no command runs on a host that was just powered on.

        If the fault is equipped, this also covers the hosts that fence.
        """
        self._bmc.heal(targets)
        self._power.heal(targets)
