"""How much of a real host's memory its daemons use, estimated from their settings."""

from __future__ import annotations

from fournines.model.cloud import Cloud, Host
from fournines.services import catalogue
from fournines.services.galera import service as galera
from fournines.services.memcached import service as memcached
from fournines.services.sizing import osd_megabytes

_CONTROLLER = 4096
"""MiB of a controller at least, without its database: 2.2 GB were measured in a lab, which has fewer processes."""
_BASE, _PROCESS = 1024, 150
"""MiB, assumed: of a controller without OpenStack's processes, and of each of those."""


def taken(cloud: Cloud, host: Host) -> int:
    """MiB that its OSDs and its part of the control plane use; small daemons are left out."""
    return osd_megabytes(cloud, host) + (_controller(cloud) if "control" in host.roles else 0)


def _controller(cloud: Cloud) -> int:
    services = [catalogue()[name] for name, placement in cloud.services.items() if placement.hosts]
    processes = sum(count for each in services if each.roles == ("control",) for count, _ in each.processes(cloud))
    names = {each.name for each in services}
    database = (galera.settings(cloud).buffer_pool_megabytes or 0) * 5 // 4 if "galera" in names else 0
    cache = memcached.megabytes(cloud) if "memcached" in names else 0
    return max(_CONTROLLER, _BASE + processes * _PROCESS + cache) + database
