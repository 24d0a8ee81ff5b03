"""Write numbered blocks without a cache, so an acknowledgement means that every replica has them on disk.

The audit reads every acknowledged block back.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fournines.clients.probes._blocks import BlockProbe, on_new_image


class BlockWrite(BlockProbe):
    name = "block-write"
    interval_s = 0.5
    all_copies = True

    def request(self) -> Mapping[str, Any]:
        return on_new_image("write")
