"""Partition a controller from the other controllers only.

Each side still reaches clients, BMCs, a `tie_breaker` and all other hosts. With two controllers both sides then want
to take over, and exactly one must be fenced.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence
from typing import Self

from fournines.drills.faults import Means
from fournines.drills.faults._filter import Filter
from fournines.errors import DrillError
from fournines.hosts import Host


class ControllerPartition(Filter):
    name = "controller-partition"
    letter = "D"
    severs = True
    service = "pacemaker"
    _others: Sequence[str] = ()

    def equipped(self, means: Means, names: Sequence[str]) -> Self:
        """Raises DrillError unless the targets are some of the controllers."""
        controllers = means.cloud.having("control")
        if not {*names} < {host.name for host in controllers}:
            message = f"cannot partition {', '.join(names)} from the other controllers"
            raise DrillError(message, "name some of the controllers, but not all", code="TARGET-UNSUITABLE")
        equipped = copy.copy(self)
        equipped._others = [str(it) for host in controllers if host.name not in names for it in host.addresses.values()]
        return equipped

    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        hosts = f"{{ {', '.join(self._others)} }}"
        return {"input": [f"ip saddr {hosts} drop"], "output": [f"ip daddr {hosts} drop"]}
