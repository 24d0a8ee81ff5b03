"""Cut the power of the network host with the active routers."""

from __future__ import annotations

from fournines.drills.faults.power_loss import PowerLoss


class NetworkNodePowerLoss(PowerLoss):
    name = "network-node-power-loss"
    letter = "G"
    target = "router"
