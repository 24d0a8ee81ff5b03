"""What controllers serve at a time: requests at the APIs, connections to the one database writer, queues."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.services.galera.connections import ConnectionCount, connection_count
from fournines.services.galera.service import settings
from fournines.services.haproxy.service import server_maxconn
from fournines.services.sizing import sizes

API = Code(
    "CAPACITY-API",
    "warning",
    "too few API workers when a controller is lost",
    "The load balancer gives a server three quarters of the requests that it can serve at a time, so that a busy one "
    "still answers its checks. What is above that waits, for at most 10 s, and is then answered with 503. So the "
    "members that are left when one is lost must serve at a time what load.requests_at_once says.",
    "Raise `processes` or `threads` of the service (of Nova: api_processes), or add controllers.",
)
UNKNOWN = Code(
    "CAPACITY-API-UNKNOWN",
    "note",
    "how many requests come at once is not known",
    "Whether the controllers that are left when one is lost serve what then comes was not checked, for the cloud file "
    "does not say how much that is. Too few show late: everything is slower, and the first failover ends in 503.",
    "Give load.requests_at_once: the requests that the busiest API serves at the same time at its worst.",
)
DATABASE = Code(
    "CAPACITY-DATABASE",
    "error",
    "more database connections than the writer takes",
    "All daemons of all controllers connect to one database writer. Each of their processes has a pool for each of its "
    "databases, which keeps 5 connections open and opens up to 20 more when busy. When the writer has "
    "`max_connections`, it refuses the next one with error 1040, and requests end as 500, mostly just after a failover "
    "when everybody connects anew. It is an error where the kept ones alone are too many, a note where only all "
    "daemons being busy at the same time could reach it.",
    "Remove or raise services.galera.max_connections (each one in use costs memory), or have fewer processes.",
)
QUEUES = Code(
    "CAPACITY-QUEUES",
    "warning",
    "more quorum queues than RabbitMQ advises",
    "Every agent and RPC worker has quorum queues of its own for fanouts and replies, and each queue is a Raft cluster "
    "on all brokers. RabbitMQ advises a review above 5,000 of them: when a broker is lost, a third of them elect a new "
    "leader at once. The count is an estimate. Streams would need fewer queues, but a replaced broker gets no replica "
    "of them (docs/upstream-patches.md).",
    "Split the hosts over several clouds. Or count the queues (rabbitmqctl list_queues), measure the loss of a broker "
    "with a drill, and accept the finding.",
)
_MOST_QUEUES = 5000
_AGENT_QUEUES, _WORKER_QUEUES = 25, 40
"""Estimated: of a compute or network host, and of a controller for each step of `Sizes.workers`."""


class ServingCheck(Check):
    name = "serving"
    codes = (API, UNKNOWN, DATABASE, QUEUES)

    def check(self, design: Design) -> Iterable[Finding]:
        yield from _apis(design)
        yield from _connections(design)
        yield from _queues(design)


def _queues(design: Design) -> Iterable[Finding]:
    agents, controllers = len(design.hosts_of("neutron-openvswitch")), len(design.cloud.having("control"))
    queues = agents * _AGENT_QUEUES + controllers * sizes(design.cloud).workers * _WORKER_QUEUES
    if queues > _MOST_QUEUES and design.hosts_of("rabbitmq"):
        yield QUEUES.found(
            "rabbitmq",
            f"{agents} compute and network hosts and {controllers} controllers need about {queues} quorum queues; "
            f"RabbitMQ advises a review above {_MOST_QUEUES}",
            ("hosts",),
        )


def _apis(design: Design) -> Iterable[Finding]:
    wanted = design.cloud.load.requests_at_once
    served: dict[str, tuple[int, int]] = {}
    for name, placement in design.cloud.services.items():
        members = len(placement.hosts)
        for endpoint in placement.endpoints:
            capacity = design.services[name].capacity(design.cloud, endpoint.name)
            # Of one member nothing is left; that is said elsewhere.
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
            f"when one controller is lost the others serve {served[worst][0]} requests at a time at {worst}, the least "
            "of all APIs; whether that is enough was not checked; not given: load.requests_at_once",
            ("load",),
        )
        return
    others = [name for name in served if name != worst]
    yield API.found(
        worst,
        f"{wanted} requests come at once at the worst; when one controller is lost the others serve {served[worst][0]} "
        f"at a time at {worst} ({served[worst][1]} each), and the rest wait for up to 10 s, then get 503"
        + (f"; {listed(others)} too {'serve' if len(others) > 1 else 'serves'} fewer" if others else ""),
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
        told = (
            f"daemons keep up to {kept} connections to the one writer ({parts}, ...), and it takes {limit}: they fail"
        )
    else:
        told = (
            f"daemons keep up to {kept} connections to the one writer, which takes {limit}, and would open up to "
            f"{most} ({parts}, ...) if all were busy at the same time: requests would then fail"
        )
    yield DATABASE.found(
        "galera",
        told,
        ("services", "galera", "max_connections"),
        fix=f"Set max_connections under services.galera to {-(-most // 500) * 500}, or have fewer processes.",
        severity="error" if kept > limit else "note",
    )
