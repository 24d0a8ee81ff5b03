"""How much of a real host's memory its daemons use, estimated from their settings."""

from __future__ import annotations

from fournines.model import cells
from fournines.model.cloud import Cloud, Host
from fournines.services import service_as
from fournines.services.galera import base as galera
from fournines.services.memcached import service as memcached
from fournines.services.protocols import Sized
from fournines.services.sizing import osd_megabytes

_MIN_CONTROLLER = 4096
"""Minimum MiB for a controller, without its database. A lab controller, with fewer processes, measured 2.2 GB."""
_BASE, _PER_PROCESS = 1024, 150
"""Assumed MiB for a controller without OpenStack's processes, and for each such process."""


def used_megabytes(cloud: Cloud, host: Host) -> int:
    """MiB used by the host's OSDs and its share of the control plane. Small daemons are ignored."""
    if "cell" in host.roles:
        return osd_megabytes(cloud, host) + _cell_controller(cloud, host.cell)
    return osd_megabytes(cloud, host) + (_controller(cloud) if "control" in host.roles else 0)


def _cell_controller(cloud: Cloud, cell: str | None) -> int:
    processes = sum(count for count, _ in service_as(cloud, cells.name_in("nova-cell", cell), Sized).processes(cloud))
    return _BASE + processes * _PER_PROCESS + (galera.settings(cloud, cell).buffer_pool_megabytes or 0) * 5 // 4


def _controller(cloud: Cloud) -> int:
    services = [service_as(cloud, name, Sized) for name, placement in cloud.services.items() if placement.hosts]
    processes = sum(count for each in services if each.roles == ("control",) for count, _ in each.processes(cloud))
    names = {each.name for each in services}
    database = (galera.settings(cloud).buffer_pool_megabytes or 0) * 5 // 4 if "galera" in names else 0
    cache = memcached.megabytes(cloud) if "memcached" in names else 0
    return max(_MIN_CONTROLLER, _BASE + processes * _PER_PROCESS + cache) + database
