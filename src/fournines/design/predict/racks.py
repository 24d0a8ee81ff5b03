"""Racks whose guests wait for an operator, because the BMCs fail with their hosts."""

from __future__ import annotations

from fournines.model import cells
from fournines.model.cloud import Cloud


def unfenceable_racks(cloud: Cloud) -> list[str]:
    """Those whose guests instance HA could otherwise evacuate to another rack of their cell."""
    if "instance-ha" not in cloud.services:
        return []
    pools = cells.compute_hosts(cloud).values() if cloud.cells else [cloud.having("compute")]
    spread = (hosts for hosts in pools if len({host.rack for host in hosts}) > 1)
    return sorted({host.rack for hosts in spread for host in hosts if host.rack and host.bmc})
