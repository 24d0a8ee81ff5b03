"""How many database connections the daemons open, and the limits that follow from it."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud
from fournines.services import Service, catalogue
from fournines.services.openstack.common.database import OVERFLOW, POOL, Database

_LEAST = 1500
_STEP = 500
_SPARE = 50
"""For health checks, migrations and the operator."""


@dataclass(frozen=True, slots=True)
class Opened:
    """Connections that one service's daemons open on one host."""

    kept: int
    most: int


def opened(service: Service, cloud: Cloud) -> Opened:
    """Each process has a pool for each schema. A request uses one connection of a pool at a time, so a pool of an API
    never has more connections than its process has threads."""
    database = getattr(service, "database", None)
    if not isinstance(database, Database):
        return Opened(0, 0)
    pools = [(count * len(database.schemas), threads or POOL + OVERFLOW) for count, threads in service.processes(cloud)]
    return Opened(
        sum(count * min(POOL, threads) for count, threads in pools),
        sum(count * min(POOL + OVERFLOW, threads) for count, threads in pools),
    )


def database_limit(cloud: Cloud) -> int:
    """The default `max_connections`: enough for all daemons of all controllers to be busy at once."""
    if cloud.profile.sizes is not None:
        return _LEAST
    most = sum(len(there.hosts) * opened(catalogue()[name], cloud).most for name, there in cloud.services.items())
    return max(_LEAST, _rounded(most + _SPARE))


def proxy_limit(cloud: Cloud) -> int:
    """`maxconn` of a controller's local HAProxy, through which all its daemons reach the database and etcd."""
    return max(4000, _rounded(sum(opened(catalogue()[name], cloud).most for name in cloud.services) + _STEP))


def _rounded(connections: int) -> int:
    return -(-connections // _STEP) * _STEP
