"""Cut the power of two storage hosts, so that block I/O must pause.

Too few replicas remain, so no write may be acknowledged until the power returns.
"""

from __future__ import annotations

from fournines.drills.faults.power_loss import PowerLoss


class TwoStorageHosts(PowerLoss):
    name = "two-storage-hosts"
    letter = "Q"
    target = "storage:2"
    blocks = True
