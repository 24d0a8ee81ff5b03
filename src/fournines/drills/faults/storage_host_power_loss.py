"""Cut the power of one storage host, with its OSDs and its monitor."""

from __future__ import annotations

from fournines.drills.faults.power_loss import PowerLoss


class StorageHostPowerLoss(PowerLoss):
    name = "storage-host-power-loss"
    letter = "F"
    target = "storage"
