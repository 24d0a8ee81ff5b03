"""Cut the power of all controllers at once, and restore it.

The APIs must return without an operator, and no acknowledged write may be lost.
"""

from __future__ import annotations

from fournines.drills.faults.power_loss import PowerLoss


class Blackout(PowerLoss):
    name = "blackout"
    letter = "X"
    target = "control:all"
    blocks = True
    on_request = True
