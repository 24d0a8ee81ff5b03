"""The sizes of a cloud's control plane: fixed by the profile, or derived from the smallest controller.

All controllers get the same sizes, because each must be able to take over another's load.
"""

from __future__ import annotations

from collections.abc import Mapping

from fournines.model import cells
from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud
from fournines.model.profile import ASSUMED_CORES, ASSUMED_GIGABYTES, MAX_WORKERS, Sizes, sizes_for
from fournines.services import implementing
from fournines.services.ceph import cluster as ceph
from fournines.services.protocols import Sized

_CONNECTIONS = 130
"""Database connections that one controller keeps open for each step of `Sizes.workers`, at most."""


@per_cloud
def sizes(cloud: Cloud, cell: str | None = None) -> Sizes:
    """Controllers whose cores or memory are unknown do not count, so an unreachable one resizes nothing."""
    if cloud.profile.sizes is not None:
        return cloud.profile.sizes
    hosts = cells.controllers(cloud, cell)
    # Explicit database options come first: the defaults get the remaining memory and connections.
    stated: Mapping[str, object] = cloud.services["galera"].options if "galera" in cloud.services else {}
    pool, limit = stated.get("buffer_pool_megabytes"), stated.get("max_connections")
    database = pool * 5 // 4 if isinstance(pool, int) else 0
    cores = [host.cores * _share(host) for host in hosts if host.cores]
    memory = [
        (host.memory_gigabytes * 1024 - osd_megabytes(cloud, host)) * _share(host) - database
        for host in hosts
        if host.memory_gigabytes
    ]
    step = _CONNECTIONS + sum(each.database_connections for each in implementing(cloud, Sized))
    max_workers = limit // (step * len(hosts)) if isinstance(limit, int) and hosts else MAX_WORKERS
    return sizes_for(min(cores, default=ASSUMED_CORES), min(memory, default=ASSUMED_GIGABYTES * 1024), max_workers)


def osd_megabytes(cloud: Cloud, host: Host) -> int:
    """MiB that a host's OSDs use: their memory target, and a quarter more during recovery."""
    return len(host.disks) * ceph.osd_memory(cloud, host) * 5 // 4 if ceph.used(cloud) else 0


def _share(host: Host) -> float:
    """A controller that also runs guests reserves most of its resources for them."""
    return 0.25 if "compute" in host.roles else 1
