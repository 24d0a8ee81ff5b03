"""Read blocks that were written before the run, and check their content."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fournines.clients.probes._blocks import BlockProbe, on_new_image


class BlockRead(BlockProbe):
    name = "block-read"
    # An outage is measured to within two intervals, and the budget for losing one OSD is 3 s.
    interval_s = 0.5

    def request(self) -> Mapping[str, Any]:
        return on_new_image("read")
