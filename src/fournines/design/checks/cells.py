"""The number of compute hosts in each Nova cell."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.model import cells

MAX_HOSTS = 250

LARGE = Code(
    "CELL-LARGE",
    "warning",
    "too many compute hosts in one cell",
    "All compute hosts of a cell share its broker and conductors. They reconnect at the same time when a broker "
    f"fails, and none can be managed while the cell is down. We advise at most {MAX_HOSTS}; see docs/plan/cells.md.",
    "Add a cell under `cells`, with three hosts of the role cell, and put new compute hosts into it.",
)
CONFINED = Code(
    "CELL-NO-EVACUATION",
    "warning",
    "a cell's guests have nowhere to go",
    "Nova neither evacuates nor live-migrates a guest to another cell. If all compute hosts of a cell fail together, "
    "its guests stay down, however much room the other cells have.",
    "Give the cell compute hosts in at least two racks.",
)


class CellsCheck(Check):
    name = "cells"
    codes = (LARGE, CONFINED)

    def check(self, design: Design) -> Iterable[Finding]:
        by_cell = cells.compute_hosts(design.cloud)
        for cell, hosts in by_cell.items():
            name, loc = f"cell {cell or design.cloud.cell}", ("cells", cell) if cell else ("hosts",)
            if len(hosts) > MAX_HOSTS:
                yield LARGE.found(name, f"the {name} has {len(hosts)} compute hosts, more than {MAX_HOSTS}", loc)
            places = {f"in rack {it.rack}" if it.rack and len(hosts) > 1 else f"on {it.name}" for it in hosts}
            if len(by_cell) > 1 and len(places) == 1:
                text = f"all guests of the {name} run {min(places)}, and cannot be evacuated while that is down"
                yield CONFINED.found(name, text, loc)
