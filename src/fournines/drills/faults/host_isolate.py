"""Isolation: a host lives, and no network reaches it. Heal: the networks do, and it is on, though it was fenced.

Each host has its own timer that heals it, armed before the cut: whoever broke it may be gone by then.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from fournines.drills.faults import Fault, undo
from fournines.drills.faults._timer import HEALED_AFTER_S
from fournines.errors import DrillError
from fournines.hosts import Host, Links
from fournines.parallel import parallel


class HostIsolate(Fault):
    name = "host-isolate"
    letter = "D"
    silences = True
    cuts = "apart"
    networks: ClassVar[tuple[str, ...]] = ()
    """Those that do not reach it; none: all."""

    def possible(self, targets: Sequence[Host]) -> None:
        for host in targets:
            if not isinstance(host, Links):
                raise DrillError(f"nines cannot cut the links of {host.name}")

    def inject(self, targets: Sequence[Host]) -> None:
        self.possible(targets)
        for host in targets:
            if isinstance(host, Links):
                host.cut_links(HEALED_AFTER_S, self.networks)

    def heal(self, targets: Sequence[Host]) -> None:
        parallel(_restore, targets)


def _restore(host: Host) -> None:
    # One that is off takes no command, and comes back without.
    undo(host, host.restore_links if isinstance(host, Links) else lambda: None)
