"""The effect of losing one part of a healthy cloud.

A service is down if the part is a single point of failure in its fault tree. Otherwise it is interrupted for the
longest failover among its dependencies on the lost hosts: failure detectors run concurrently.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

from fournines.design.checks import Design
from fournines.design.checks._parts import hosts_by_dependency
from fournines.design.predict.domains import cuts_off_bmc
from fournines.model import cells
from fournines.model.cloud import Cloud, Failover, Host
from fournines.model.evacuation import guests_per_host
from fournines.services import service_as
from fournines.services.openstack.neutron.service import NeutronOptions
from fournines.services.protocols import Replicated

Outage = float | Literal["repair", "operator"]
"""The timers' bound in seconds, or what the service waits for."""

_GUESTS = "compute-agent"


@dataclass(frozen=True, slots=True)
class Loss:
    kind: Literal["host", "rack", "feed", "switch", "disk", "shared-disk"]
    name: str
    hosts: Sequence[Host] = ()
    """The hosts that fail with the part."""

    @property
    def event(self) -> str:
        """Its name in the fault trees."""
        return self.name if self.kind == "shared-disk" else f"{self.kind} {self.name}"

    def cuts_off_bmc(self, host: Host) -> bool:
        return cuts_off_bmc(self.kind, self.name, host)

    def can_fence(self, hosts: Sequence[Host]) -> bool:
        return all(host.bmc and not self.cuts_off_bmc(host) for host in hosts)


@dataclass(frozen=True, slots=True)
class Impact:
    services: tuple[tuple[str, Outage], ...]
    """Each affected user-visible service. `guest` is a guest on a surviving host."""
    guests: Outage | None
    """For the guests of the lost hosts; None if there are none."""
    blocks_fencing: bool
    """Surviving hosts cannot be fenced meanwhile."""


def failover_s(cloud: Cloud, failover: Failover, *, daemon: bool = False) -> float:
    """The bound after the loss of a host, or only of its daemon."""
    timer = failover.killed if daemon and failover.killed is not None else failover.timer
    return float(getattr(cloud.timers, timer)()) if timer else 0.0


def agents_each(cloud: Cloud) -> dict[str, int]:
    """Neutron agent -> how many of them serve any one network or router."""
    if "neutron" not in cloud.services:
        return {}
    options = NeutronOptions.model_validate(cloud.services["neutron"].options)
    limits = {"neutron-dhcp": options.dhcp_agents_per_network, "neutron-l3": options.max_l3_agents_per_router}
    members = {name: len(cloud.services[name].hosts) for name in limits if name in cloud.services}
    return {name: min(number, limits[name] or number) for name, number in members.items()}


def impacts(design: Design) -> Iterator[tuple[Loss, Impact]]:
    cloud = design.cloud
    members = {name: {host.name for host in each.hosts} for name, each in cloud.services.items()}
    spofs = {name: set(each.structure.spofs) for name, each in design.analyses.items()}
    agents = agents_each(cloud)
    for loss in _losses(design):
        waits = dict(_failovers(cloud, loss, members))
        for name, number in agents.items():
            # All agents of one network or router may be among the lost hosts. Only networks are rescheduled.
            if sum(host.name in members[name] for host in loss.hosts) >= number:
                waits[name] = cloud.timers.network_reassigned() if name == "neutron-dhcp" else "repair"
        compute = [host for host in loss.hosts if host.name in members.get("nova-compute", ())]
        services: dict[str, Outage] = {}
        for name, analysis in design.analyses.items():
            found: list[Outage] = [waits.get(each.name, 0.0) for each in analysis.structure.dependencies]
            if name == "create-guest" and compute:
                # The scheduler picks the dead host until Nova marks it down.
                fenced = loss.can_fence(compute) and "instance-ha" in members
                found.append(cloud.timers.compute_marked_down() if fenced else cloud.timers.service_down)
            if outage := "repair" if loss.event in spofs[name] else max(found, key=severity, default=0.0):
                services[name] = outage
        lost = {host.name for host in loss.hosts}
        blocks = loss.kind in ("feed", "switch") and any(
            loss.cuts_off_bmc(host) for host in cloud.hosts if host.name not in lost
        )
        guests = None
        if compute:
            stuck = services.get("create-guest") == "repair" or "instance-ha" not in members
            for cell in {host.cell for host in compute} if cloud.cells else ():
                confined = all(host.name in lost for host in cells.compute_hosts(cloud)[cell])
                stuck |= confined or services.get(f"guests-{cell}") == "repair"
            guests = "repair" if stuck else _evacuation(design, loss, compute, waits.get("instance-ha", 0.0))
        yield loss, Impact(tuple(services.items()), guests, blocks)


def severity(outage: Outage) -> tuple[int, float]:
    """A sort key: seconds, then the operator, then the repair."""
    return (1 if outage == "operator" else 2, 0) if isinstance(outage, str) else (0, outage)


def _losses(design: Design) -> Iterator[Loss]:
    hosts = design.cloud.hosts
    yield from (Loss("host", host.name, (host,)) for host in hosts)
    for host in design.hosts_of("ceph-osd"):
        disks = service_as(design.cloud, "ceph-osd", Replicated).parts(design.cloud, host)
        yield from (Loss("disk", f"{disk} of {host.name}") for disk in disks)
    parts = (part for each in design.analyses.values() for part in each.structure.parts.values())
    shared = dict.fromkeys(part.name for part in parts if part.kind == "disk" and not part.host)
    yield from (Loss("shared-disk", name) for name in shared)
    dependent = {str(part): lost for part, lost in hosts_by_dependency(hosts).items()}
    wired = [*hosts, *(host.bmc for host in hosts if host.bmc)]
    names = {
        "rack": [host.rack for host in hosts if host.rack],
        "feed": [name for each in wired for name in each.feeds or ()],
        "switch": [name for each in wired for name in each.switches or ()],
    }
    for kind in ("rack", "feed", "switch"):
        yield from (Loss(kind, name, dependent.get(f"{kind} {name}", ())) for name in dict.fromkeys(names[kind]))


def _failovers(cloud: Cloud, loss: Loss, members: dict[str, set[str]]) -> Iterator[tuple[str, Outage]]:
    for name, placement in cloud.services.items():
        failover = placement.failover
        if failover is None or name == _GUESTS:
            continue
        if lost := [host for host in loss.hosts if host.name in members[name]]:
            yield name, "operator" if failover.fenced and not loss.can_fence(lost) else failover_s(cloud, failover)
        elif loss.kind == "disk" and name == "ceph-osd":
            yield name, failover_s(cloud, failover, daemon=True)


def _evacuation(design: Design, loss: Loss, lost: Sequence[Host], instance_ha: Outage) -> Outage:
    """`instance_ha` is the failover of instance HA itself, which comes first."""
    majority = 2 * len(lost) > len(design.hosts_of("nova-compute"))
    if majority or isinstance(instance_ha, str) or not loss.can_fence(lost):
        return "operator"
    return instance_ha + design.timers.guest_failover(len(lost) * guests_per_host(design.cloud))
