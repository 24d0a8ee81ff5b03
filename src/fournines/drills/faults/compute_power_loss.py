"""Cut the power of a compute host that runs guests."""

from __future__ import annotations

from fournines.drills.faults.power_loss import PowerLoss


class ComputePowerLoss(PowerLoss):
    name = "compute-power-loss"
    letter = "H"
    target = "guests"
