"""A host loses power together with its BMC, as when its power supplies or their feed fail: it cannot be fenced.

The BMC is cut off from the hosts that fence, as by `fence-device-dead`, and then the power goes. The operator still
reaches the BMC, which is how the heal powers the host on. Whatever waits for a fence (guests, instance HA) stays down
until the heal, or until `nines lost HOST`.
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
        """Of the hosts that fence too, where it is equipped. The filter first: it runs no command on a host that it
        has just powered on."""
        self._bmc.heal(targets)
        self._power.heal(targets)
