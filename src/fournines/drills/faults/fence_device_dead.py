"""Make a host's BMC unreachable for fencing.

This is harmless while the host is up. Packets to the BMC are dropped on every Pacemaker member. The operator still
reaches it.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence
from typing import Self

from fournines.drills.faults import Means
from fournines.drills.faults._filter import Filter
from fournines.errors import DrillError
from fournines.hosts import Host


class FenceDeviceDead(Filter):
    name = "fence-device-dead"
    letter = "N"
    service = "pacemaker"
    unfenced = True
    _members: Sequence[Host] = ()
    _devices: Sequence[tuple[str, str, int]] = ()

    def equipped(self, means: Means, names: Sequence[str]) -> Self:
        """Raises DrillError for a host without a BMC."""
        found = [(name, means.cloud.host(name).bmc) for name in names]
        if without := [name for name, bmc in found if bmc is None]:
            raise DrillError(
                f"{without[0]} has no BMC, so it is never fenced", "choose a host with a BMC", code="FAULT-NEEDS-BMC"
            )
        equipped = copy.copy(self)
        equipped._members = [means.fleet[host.name] for host in means.cloud.services[self.service].hosts]
        equipped._devices = [(bmc.address, bmc.transport, bmc.port) for _, bmc in found if bmc]
        return equipped

    def inject(self, targets: Sequence[Host]) -> None:
        super().inject(self._members)

    def heal(self, targets: Sequence[Host]) -> None:
        super().heal(list({host.name: host for host in (*self._members, *targets)}.values()))

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        return {"output": [f"ip daddr {address} {kind} dport {port} drop" for address, kind, port in self._devices]}
