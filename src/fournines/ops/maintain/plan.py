"""Decides from an inspection whether a host may enter maintenance. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from fournines.deploy.skip_hosts import skippable
from fournines.errors import NinesError
from fournines.model.cloud import Cloud, Placement
from fournines.model.protocols import Scheduled
from fournines.ops.facts import members, unhealthy
from fournines.ops.maintain import Views
from fournines.ops.quorum import quorum
from fournines.services import service_as


def related(cloud: Cloud, host: str) -> set[str]:
    """The hosts that take over this one's work, hold its other replicas or vote with it. Any host can take guests."""
    found = {each.name for it in _shared(cloud, host) for each in it.hosts if not each.compute_only}
    for it in cloud.services.values():
        if it.tie_breaker and host in (voters := {each.name for each in (*it.hosts, it.tie_breaker)}):
            found |= voters
    return found - {host}


def sole_services(cloud: Cloud, host: str) -> list[str]:
    """The services that are down while this host is."""
    return [
        it.name
        for it in _shared(cloud, host)
        if len(it.hosts) == 1 and not service_as(cloud, it.name, Scheduled).arbitrates
    ]


def _shared(cloud: Cloud, host: str) -> list[Placement]:
    """The host's services that serve more than the host itself and its guests."""
    own = cloud.host(host)
    return [it for it in cloud.services.values() if it.strategy.reach != "local" and own in it.hosts]


def refusal(
    cloud: Cloud,
    views: Views,
    present: Mapping[str, Collection[str]],
    host: str,
    batch: Collection[str] = (),
    *,
    outage: bool = False,
) -> NinesError | None:
    """The reason why the host cannot be drained, or None. `present` is the result of `in_maintenance`.

    Invariants: every `related` host with a vote or a replica is healthy and in service; no other dead host matters,
    since the duties check that guests and routers have somewhere to go. The host itself may be unhealthy, but it must
    be reachable unless it is already in maintenance.

    `batch`: compute hosts that are drained along with it. `outage`: its `sole_services` may go down.
    """
    dead = {it.name for it in cloud.hosts if skippable(it) and not (it.name in views and views[it.name].reachable)}
    peers = related(cloud, host) - dead - {*batch}
    own = cloud.host(host)
    computes = {it.name for it in cloud.having("compute") if "compute" in own.roles and it.cell == own.cell}
    if others := [name for name in present if name in (peers | computes) - {host, *batch, *dead}]:
        return NinesError(
            f"{', '.join(others)} is in maintenance: one host of a kind at a time",
            f"nines maintain {others[0]} --done",
            code="MAINTAIN-IN-PROGRESS",
        )
    if problems := [line for each in cloud.hosts if each.name in peers for line in unhealthy(views, cloud, each.name)]:
        return NinesError(
            f"cannot drain {host} while its peers are not healthy: {'; '.join(problems)}",
            "see nines status and fix that first",
            code="MAINTAIN-CLOUD-UNHEALTHY",
        )
    view = views.get(host)
    if host not in present and (view is None or not view.reachable):
        return NinesError(f"{host} is unreachable and cannot be drained", "see nines status", code="HOST-UNREACHABLE")
    if (lost := majorities(cloud, views, host, sole_services(cloud, host) if outage else ())) and host not in present:
        return NinesError(
            f"quorum would be lost without {host}: {'; '.join(lost)}",
            "see nines status; or add hosts",
            code="MAINTAIN-NO-QUORUM",
        )
    return None


def majorities(cloud: Cloud, views: Views, host: str, exempt: Collection[str] = ()) -> list[str]:
    """The services that would lose quorum without this host, one line each."""
    lost: list[str] = []
    for name in cloud.services:
        found = quorum(cloud, views, name) if host in members(cloud, name) and name not in exempt else None
        if found and not found.holds_with(found.serving - _serves(views, host, name)):
            lost.append(f"{name} ({found.detail}) needs more than half of {found.of} besides {host}")
    return lost


def _serves(views: Views, host: str, service: str) -> bool:
    """Whether the member on this host counts towards quorum. An unhealthy one does not; a slow one may."""
    view = views.get(host)
    member = view.services.get(service) if view else None
    return member is not None and (member.health is None or member.health.ok or member.health_timed_out)
