"""The cloud's hosts and services with their states. Pure. Nothing is healthy without a current health check."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from fournines.deploy.gather import one_line
from fournines.deploy.inspect import HostView
from fournines.model.cloud import Cloud, Host, Placement
from fournines.ops.watch.inspector import Inspection
from fournines.services import service_as
from fournines.services.protocols import External

Health = Literal["healthy", "degraded", "unhealthy", "unreachable", "unknown", "unchecked"]
"""`unchecked`: there is no health check."""


@dataclass(frozen=True, slots=True)
class HostState:
    host: Host
    state: Health
    services: Mapping[str, Health]
    inspected: float | None


@dataclass(frozen=True, slots=True)
class ServiceState:
    placement: Placement
    members: Counter[Health]

    @property
    def state(self) -> Health:
        """Unreachable members alone do not show that the service is down: the fault may be in this machine's access."""
        found = {*self.members} - {"unchecked"}
        if found <= {"healthy"}:
            return "healthy" if found else "unchecked"
        if "unhealthy" in found:
            return "degraded" if found & {"healthy", "unknown", "unreachable"} else "unhealthy"
        return "degraded" if {"healthy", "unreachable"} <= found else "unknown"


@dataclass(frozen=True, slots=True)
class Topology:
    hosts: list[HostState]
    services: list[ServiceState]
    problems: Mapping[str, list[str]]
    """Text -> the hosts that have this problem."""

    @property
    def racks(self) -> dict[tuple[str, str | None], list[HostState]]:
        """By (zone, rack)."""
        found: dict[tuple[str, str | None], list[HostState]] = {}
        for each in self.hosts:
            found.setdefault((each.host.zone, each.host.rack), []).append(each)
        return found

    @property
    def counts(self) -> Counter[Health]:
        return Counter(each.state for each in self.hosts)


def topology(cloud: Cloud, inspections: Mapping[str, Inspection]) -> Topology:
    views = {name: each.view for name, each in inspections.items()}
    placed: dict[str, dict[str, Health]] = {host.name: {} for host in cloud.hosts}
    services: list[ServiceState] = []
    for name, placement in cloud.services.items():
        members = [host.name for host in placement.hosts or service_as(cloud, name, External).client_hosts(cloud)]
        for member in members:
            placed[member][name] = _member(views.get(member), name)
        services.append(ServiceState(placement, Counter(placed[member][name] for member in members)))
    hosts: list[HostState] = []
    problems: dict[str, list[str]] = {}
    for host in cloud.hosts:
        found = inspections.get(host.name)
        hosts.append(HostState(host, _host(views.get(host.name)), placed[host.name], found.at if found else None))
        for text in _problems(found) if found else ():
            problems.setdefault(text, []).append(host.name)
    return Topology(hosts, services, problems)


def _host(view: HostView | None) -> Health:
    if view is None:
        return "unknown"
    if not view.reachable:
        return "unreachable"
    return "healthy" if view.healthy else "degraded"


def _member(view: HostView | None, service: str) -> Health:
    if view and not view.reachable:
        return "unreachable"
    if view is None or service not in view.services:
        return "unknown"
    if (health := view.services[service].health) is None:
        return "unchecked"
    return "healthy" if health.ok else "unhealthy"


def _problems(found: Inspection) -> list[str]:
    if found.view is None:
        return [f"not inspected: {one_line(found.error)}"]
    if not found.view.reachable:
        return [f"unreachable: {one_line(found.view.why)}"]
    return [
        f"{name} is not healthy: {one_line(service.health.seen) or 'no output'}"
        for name, service in found.view.services.items()
        if service.health and not service.health.ok
    ]
