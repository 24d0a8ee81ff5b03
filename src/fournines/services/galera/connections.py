"""How many database connections the daemons open, and the limits that follow from it."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud
from fournines.services import Service, services_in
from fournines.services.openstack.common.database import OVERFLOW, POOL, Database
from fournines.services.protocols import Sized

_MINIMUM = 1500
_STEP = 500
_SPARE = 50
"""Connections for health checks, migrations and the operator."""


@dataclass(frozen=True, slots=True)
class ConnectionCount:
    """Connections that one service's daemons open on one host."""

    kept: int
    """Held open in pools while idle."""
    most: int
    """At peak, including pool overflow."""


def connection_count(service: Service, cloud: Cloud) -> ConnectionCount:
    """Each process has one pool per schema. A request holds one connection of a pool at a time, so an API's pool never
    has more connections than its process has threads."""
    database = getattr(service, "database", None)
    if not isinstance(database, Database):
        return ConnectionCount(0, 0)
    pools = [
        (count * len(database.schemas), threads or POOL + OVERFLOW)
        for count, threads in Sized.of(service).processes(cloud)
    ]
    return ConnectionCount(
        sum(count * min(POOL, threads) for count, threads in pools),
        sum(count * min(POOL + OVERFLOW, threads) for count, threads in pools),
    )


def database_limit(cloud: Cloud) -> int:
    """The default `max_connections`: enough for all daemons of all controllers to be busy at once."""
    if cloud.profile.sizes is not None:
        return _MINIMUM
    return max(_MINIMUM, _round_up(total(cloud).most))


def total(cloud: Cloud) -> ConnectionCount:
    """The connections of the whole cloud, with some to spare."""
    counts = [
        (len(each.hosts), connection_count(services_in(cloud)[name], cloud)) for name, each in cloud.services.items()
    ]
    return ConnectionCount(
        _SPARE + sum(hosts * count.kept for hosts, count in counts),
        _SPARE + sum(hosts * count.most for hosts, count in counts),
    )


def proxy_limit(cloud: Cloud) -> int:
    """`maxconn` of a controller's local HAProxy, through which all its daemons reach the database and etcd."""
    most = {name: connection_count(services_in(cloud)[name], cloud).most for name in cloud.services}
    # Each of Nova's processes has three pools, and one more for each further cell.
    return max(4000, _round_up(sum(most.values()) + len(cloud.cells) * most.get("nova", 0) // 3 + _STEP))


def _round_up(connections: int) -> int:
    return -(-connections // _STEP) * _STEP
