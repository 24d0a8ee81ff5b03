"""Take down all network links of a running host.

The host's heal timer is armed before the cut. The heal restores the links, or powers the host on if it was fenced.
"""

from __future__ import annotations

from collections.abc import Sequence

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
    networks: tuple[str, ...] = ()
    """The networks to cut. Empty: all."""

    def possible(self, targets: Sequence[Host]) -> None:
        for host in targets:
            if not isinstance(host, Links):
                raise DrillError(f"cannot cut the links of {host.name}", code="FAULT-NEEDS-LINK-CONTROL")

    def inject(self, targets: Sequence[Host]) -> None:
        self.possible(targets)
        for host in targets:
            if isinstance(host, Links):
                host.cut_links(HEALED_AFTER_S, self.networks)

    def heal(self, targets: Sequence[Host]) -> None:
        parallel(_restore, targets)


def _restore(host: Host) -> None:
    # A powered-off host accepts no command, and boots with its links up.
    undo(host, host.restore_links if isinstance(host, Links) else lambda: None)
