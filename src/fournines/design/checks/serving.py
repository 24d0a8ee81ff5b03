"""Control-plane concurrency: API requests, connections to the single database writer, and RabbitMQ queues."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.model.protocols import LoadBalanced
from fournines.services import service_as
from fournines.services.galera.base import settings
from fournines.services.galera.connections import ConnectionCount, connection_count
from fournines.services.haproxy.service import server_maxconn
from fournines.services.rabbitmq import streams
from fournines.services.sizing import sizes

API = Code(
    "CAPACITY-API",
    "warning",
    "too few API workers after a controller fails",
    "HAProxy limits each server (`maxconn`) to three quarters of the requests that it can handle concurrently, so "
    "that a busy server still answers health checks. Further requests queue for up to 10 s and then get a 503. After "
    "one controller fails, the others must therefore handle load.requests_at_once concurrent requests.",
    "Raise the service's `processes` or `threads` (for Nova, `api_processes`), or add controllers.",
)
UNKNOWN = Code(
    "CAPACITY-API-UNKNOWN",
    "note",
    "API capacity was not checked",
    "The cloud file gives no peak request load, so it is unknown whether the remaining controllers can handle it "
    "after one fails. A shortage shows late: everything is slower, and the first failover causes 503 errors.",
    "Set load.requests_at_once to the peak number of concurrent requests at the busiest API.",
)
DATABASE = Code(
    "CAPACITY-DATABASE",
    "error",
    "database connections exceed max_connections",
    "All daemons on all controllers connect to one database writer. Each process has a pool for each of its "
    "databases, which holds 5 connections open and adds up to 20 under load. At `max_connections` the writer rejects "
    "new connections with error 1040 (Too many connections) and requests fail with 500, typically just after a "
    "failover, when all clients reconnect. This is an error if the persistent connections alone exceed the limit, and "
    "a note if only peak load on all daemons at once could reach it.",
    "Remove or raise services.galera.max_connections (each open connection uses memory), or run fewer processes.",
)
QUEUES = Code(
    "CAPACITY-QUEUES",
    "warning",
    "more quorum queues than RabbitMQ advises",
    "Every agent and RPC worker has its own quorum queues for fanouts and replies, and each queue is a Raft cluster "
    "across all brokers. RabbitMQ advises a review above 5,000 of them: when a broker fails, a third of them elect a "
    "new leader at once. The count is an estimate. Most belong to Neutron's agents, which use the controllers' "
    "brokers in every cell (docs/plan/scale.md).",
    "Set services.rabbitmq.stream_fanout to true, and build a large cloud with OVN and cells. Or count the queues "
    "(rabbitmqctl list_queues), measure the loss of a broker with a drill, and accept the finding.",
)
MAX_QUEUES = 5000
AGENT_QUEUES, WORKER_QUEUES = 25, 40
"""Estimated queues per compute or network host, and per controller for each of `Sizes.workers`."""
_QUEUES = {False: (AGENT_QUEUES - 3, 3), True: (14, 2)}
"""With streams or not -> the queues of an Open vSwitch agent, and of nova-compute or a network host's other agents."""


class ServingCheck(Check):
    name = "serving"
    codes = (API, UNKNOWN, DATABASE, QUEUES)

    def check(self, design: Design) -> Iterable[Finding]:
        yield from _apis(design)
        yield from _connections(design)
        yield from _queues(design)


def quorum_queues(design: Design) -> int:
    """An estimate for the controllers' brokers."""
    cloud = design.cloud
    switch, other = _QUEUES["rabbitmq" in cloud.services and streams.used(cloud)]
    others = {host.name for host in design.hosts_of("nova-compute") if not host.cell}
    others |= {host.name for host in design.hosts_of("neutron-l3")}
    workers = len(cloud.having("control")) * sizes(cloud).workers
    return len(design.hosts_of("neutron-openvswitch")) * switch + len(others) * other + workers * WORKER_QUEUES


def _queues(design: Design) -> Iterable[Finding]:
    cloud, queues = design.cloud, quorum_queues(design)
    if queues <= MAX_QUEUES or not design.hosts_of("rabbitmq"):
        return
    agents = sum(bool(host.roles & {"compute", "network"}) for host in cloud.hosts)
    if not streams.used(cloud):
        fix = "Set services.rabbitmq.stream_fanout to true, which replaces the fanout queues of all hosts."
    elif design.hosts_of("neutron-openvswitch"):
        fix = "Build the cloud with services.neutron.backend: ovn, whose hosts need no queues, or split it."
    else:
        fix = "Put compute hosts into cells, which have their own brokers."
    yield QUEUES.found(
        "rabbitmq",
        f"{agents} compute and network hosts and {len(cloud.having('control'))} controllers need about {queues} "
        f"quorum queues; RabbitMQ advises a review above {MAX_QUEUES}",
        ("hosts",),
        fix=fix,
    )


def _apis(design: Design) -> Iterable[Finding]:
    wanted = design.cloud.load.requests_at_once
    served: dict[str, tuple[int, int]] = {}
    for name, placement in design.cloud.services.items():
        members = len(placement.hosts)
        for endpoint in placement.endpoints:
            capacity = service_as(design.cloud, name, LoadBalanced).capacity(design.cloud, endpoint.name)
            # A single member leaves no capacity at all; other checks report that.
            if endpoint.public and capacity is not None and members > 1:
                each = server_maxconn(capacity)
                if wanted is None or each * (members - 1) < wanted:
                    served[endpoint.name] = each * (members - 1), each
    if not served:
        return
    worst = min(served, key=lambda name: served[name])
    if wanted is None:
        yield UNKNOWN.found(
            "controllers",
            f"if one controller fails, the others handle {served[worst][0]} concurrent requests at {worst}, the lowest "
            "of all APIs; could not check whether that is enough; missing: load.requests_at_once",
            ("load",),
        )
        return
    others = [name for name in served if name != worst]
    yield API.found(
        worst,
        f"peak load is {wanted} concurrent requests; if one controller fails, the others handle {served[worst][0]} "
        f"at {worst} ({served[worst][1]} each), and the rest queue for up to 10 s, then get a 503"
        + (f"; {listed(others)} also {'fall' if len(others) > 1 else 'falls'} short" if others else ""),
        ("load", "requests_at_once"),
    )


def _connections(design: Design) -> Iterable[Finding]:
    cloud = design.cloud
    galera = cloud.services.get("galera")
    if galera is None or not galera.hosts:
        return
    limit = settings(cloud).max_connections or 0
    found: Mapping[str, tuple[int, ConnectionCount]] = {
        name: (len(placement.hosts), connection_count(design.services[name], cloud))
        for name, placement in cloud.services.items()
    }
    kept = sum(hosts * each.kept for hosts, each in found.values())
    most = sum(hosts * each.most for hosts, each in found.values())
    if most <= limit:
        return
    share = {name: hosts * (each.kept if kept > limit else each.most) for name, (hosts, each) in found.items()}
    largest = sorted(share, key=lambda name: -share[name])[:3]
    parts = ", ".join(f"{name} {share[name]}" for name in largest)
    if kept > limit:
        why = f"daemons hold up to {kept} connections to the writer ({parts}, ...), which allows {limit}: they fail"
    else:
        why = (
            f"daemons hold up to {kept} connections to the writer, which allows {limit}, and would open up to "
            f"{most} ({parts}, ...) if all were busy at once: requests would then fail"
        )
    yield DATABASE.found(
        "galera",
        why,
        ("services", "galera", "max_connections"),
        fix=f"Set services.galera.max_connections to {-(-most // 500) * 500}, or run fewer processes.",
        severity="error" if kept > limit else "note",
    )
