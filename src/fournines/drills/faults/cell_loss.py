"""Cut the power of all controllers of one Nova cell, as in `--target cell2:all`.

The other cells must go on creating guests, lists must answer, and the cell's own guests keep running. After the heal
the cell must return without an operator.
"""

from __future__ import annotations

from collections.abc import Sequence

from fournines.drills.faults import Fault, Means
from fournines.drills.faults.power_loss import PowerLoss
from fournines.errors import DrillError
from fournines.model import cells
from fournines.model.cloud import Cloud


class CellLoss(PowerLoss):
    name = "cell-loss"
    service = "nova-cell"
    on_request = True

    def choices(self, cloud: Cloud) -> Sequence[Sequence[str]]:
        return [[f"{cell}:all" for cell in cloud.cells]] if cloud.cells else ()

    def equipped(self, means: Means, names: Sequence[str]) -> Fault:
        cloud = means.cloud
        if {*names} not in ({host.name for host in cells.controllers(cloud, cell)} for cell in cloud.cells):
            targets = ", ".join(f"{cell}:all" for cell in cloud.cells)
            raise DrillError(
                f"{self.name} needs all controllers of one cell, not {', '.join(names)}",
                f"choose from {targets}" if targets else "the cloud has no `cells`; blackout takes down its only one",
                code="TARGET-NOT-A-CELL",
            )
        return self
