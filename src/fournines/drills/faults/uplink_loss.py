"""Take down the external uplink of the host with the active routers.

Its other networks stay up.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Self

from fournines.drills.faults import Means
from fournines.drills.faults.host_isolate import HostIsolate
from fournines.errors import DrillError


class UplinkLoss(HostIsolate):
    name = "uplink-loss"
    letter = "G"
    target = "router"
    silences = False
    severs = True
    cuts = None
    networks = ("external",)

    def equipped(self, means: Means, names: Sequence[str]) -> Self:
        """Cuts the physical network of the demo's router."""
        cloud, equipped = means.cloud, copy.copy(self)
        uplink = cloud.floating_network
        # Real hosts cut a network by its address.
        if uplink is None or (cloud.profile.operator_hosts and uplink.physical not in cloud.networks):
            raise DrillError(f"cannot cut the uplink of {', '.join(names)}", code="FAULT-NEEDS-LINK-CONTROL")
        equipped.networks = (uplink.physical,)
        return equipped
