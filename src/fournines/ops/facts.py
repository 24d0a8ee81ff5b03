"""Pure queries over an inspection of the cloud: health, leaders and placement."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.deploy.gather import one_line
from fournines.deploy.inspect import HostView
from fournines.model.cloud import Cloud
from fournines.services import service_as
from fournines.services.ceph.mon import CephFacts
from fournines.services.galera.base import DatabaseFacts
from fournines.services.instance_ha.compute_agent import ComputeFacts
from fournines.services.openstack.neutron.backend import counterpart
from fournines.services.openstack.neutron.l3 import RouterFacts
from fournines.services.pacemaker.service import PacemakerFacts
from fournines.services.protocols import External

Views = Mapping[str, HostView]
"""Host name -> result of its inspection."""

PACEMAKER, GALERA, MON, OSD, L3 = "pacemaker", "galera", "ceph", "ceph-osd", "neutron-l3"
AGENT, SWITCH, DHCP = "compute-agent", "openvswitch", "neutron-dhcp"


def facts(views: Views, host: str, service: str) -> Mapping[str, Any] | None:
    """The facts that this member reports; None if the host is unreachable or reports none."""
    view = views.get(host)
    if view is None or not view.reachable or service not in view.services:
        return None
    return view.services[service].facts or None


def unread(cloud: Cloud, views: Views, host: str, service: str) -> bool:
    """Whether the member may be in any state: its host did not respond, or its facts timed out.

    A host that is known to be off, or that the operator skips as dead, is down and not unknown.
    """
    view = views.get(host)
    if host in cloud.away or (view is not None and view.off):
        return False
    if view is None or not view.reachable:
        return True
    return service in view.services and view.services[service].facts_timed_out


@dataclass(frozen=True, slots=True)
class HealthProblem:
    """An unreachable host or an unhealthy service."""

    host: str
    service: str
    """Empty if the host itself is unreachable."""
    why: str

    def __str__(self) -> str:
        subject = f"{self.service} on {self.host}: " if self.service else f"{self.host} is unreachable: "
        return f"{subject}{self.why}".removesuffix(": ")


def health_problems(views: Views, cloud: Cloud, only: str | None = None) -> list[HealthProblem]:
    """Unreachable hosts and unhealthy services, on all hosts or on `only` one."""
    found: list[HealthProblem] = []
    for host in cloud.hosts:
        if only not in (None, host.name):
            continue
        view = views.get(host.name)
        if view is None or not view.reachable:
            found.append(HealthProblem(host.name, "", view.why if view else ""))
            continue
        for placement in cloud.services.values():
            if host not in (placement.hosts or service_as(cloud, placement.name, External).client_hosts(cloud)):
                continue
            service = view.services.get(placement.name)
            if service is None:
                found.append(HealthProblem(host.name, placement.name, "not inspected"))
            elif service.health is not None and not service.health.ok:
                output = one_line(service.health.seen)[:200]
                found.append(HealthProblem(host.name, placement.name, output or "not healthy"))
    return found


def unhealthy(views: Views, cloud: Cloud, only: str | None = None) -> list[str]:
    """`health_problems` as lines: `c1 is unreachable`, `galera on c2: Joining`."""
    return [str(each) for each in health_problems(views, cloud, only)]


def summarize_problems(found: Sequence[HealthProblem]) -> str:
    """A single problem in full; several by name only: `c3; galera on c1, c2; nova on c1`."""
    if len(found) == 1:
        return str(found[0])
    hosts: dict[str, list[str]] = {}
    for each in found:
        hosts.setdefault(each.service, []).append(each.host)
    unreachable = hosts.pop("", [])
    return "; ".join([*unreachable, *(f"{service} on {', '.join(names)}" for service, names in hosts.items())])


def vip_holders(views: Views, cloud: Cloud, address: str | None = None) -> tuple[list[str], list[str]]:
    """(hosts that hold the VIP with that address, hosts whose state is unknown). Default: the internal VIP."""

    def holds(fact: PacemakerFacts) -> bool:
        return fact.vip is True if address in (None, cloud.vip) else address in fact.public_vips

    reported = {name: PacemakerFacts(facts(views, name, PACEMAKER)) for name in members(cloud, PACEMAKER)}
    holders = [name for name, fact in reported.items() if fact and holds(fact)]
    return holders, [name for name, fact in reported.items() if not isinstance(fact.vip, bool)]


def writers(views: Views, cloud: Cloud) -> list[str]:
    """The database members that any host's local proxy routes to, in cloud file order."""
    members = [host.name for host in cloud.services[GALERA].hosts]
    named = {DatabaseFacts(facts(views, host.name, GALERA)).writer for host in cloud.hosts}
    return [name for name in members if name in named]


def mon_leaders(views: Views, cloud: Cloud) -> list[str]:
    """The Ceph monitors that any monitor reports as leader, in cloud file order."""
    mons = members(cloud, MON)
    named = {CephFacts(facts(views, name, MON)).leader for name in mons}
    return [name for name in mons if name in named]


def routers(views: Views, cloud: Cloud) -> tuple[Mapping[str, list[str]], list[str]]:
    """(router -> hosts on which it is active, hosts whose state is unknown)."""
    service = counterpart(cloud, L3)
    reported = {name: RouterFacts(facts(views, name, service)) for name in members(cloud, service)}
    known = sorted({router for fact in reported.values() for router in fact.ready})
    claimed = {name: fact.active for name, fact in reported.items()}
    active = {router: [name for name, own in claimed.items() if router in own] for router in known}
    return active, [name for name, fact in reported.items() if not fact]


def router_hosts(views: Views, cloud: Cloud) -> list[str]:
    """The hosts with an active router, in cloud file order."""
    active, _ = routers(views, cloud)
    return [name for name in members(cloud, counterpart(cloud, L3)) if any(name in hosts for hosts in active.values())]


def guests(views: Views, cloud: Cloud) -> tuple[Mapping[str, list[str]], list[str]]:
    """(host -> ids of the guests that have a process there, hosts whose state is unknown)."""
    reported = {name: ComputeFacts(facts(views, name, AGENT)) for name in members(cloud, AGENT)}
    running = {name: list(fact.running) for name, fact in reported.items()}
    return running, [name for name, fact in reported.items() if not fact]


def members(cloud: Cloud, service: str) -> list[str]:
    return [host.name for host in cloud.services[service].hosts] if service in cloud.services else []
