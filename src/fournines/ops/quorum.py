"""A service's quorum according to an inspection. A member that could not be read is unknown, not a lost vote. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from fournines.deploy.inspect import ServiceView
from fournines.model.cloud import Cloud
from fournines.model.protocols import Scheduled
from fournines.ops.facts import Views, facts, members, unread
from fournines.services import service_as
from fournines.services.protocols import QuorumBased, Replicated


@dataclass(frozen=True, slots=True)
class Quorum:
    serving: int
    """Members that are known to serve together."""
    of: int
    holds: bool | None
    """None: it depends on the votes that could not be read."""
    detail: str
    extra: int = 0
    """A vote besides the members': an arbitrator's, or that of fencing between two controllers."""
    unknown: tuple[str, ...] = ()
    """The hosts whose vote could not be read."""

    def holds_with(self, members: int) -> bool:
        return 2 * (members + self.extra) > self.of + self.extra


def quorum(cloud: Cloud, views: Views, service: str) -> Quorum | None:
    """None if the service is not quorum-based, or has no members in this cloud.

    Invariant: `holds` is False only if no state of the unknown members would give a quorum, or in a split-brain.
    """
    names = members(cloud, service)
    if not names:
        return None
    reported = service_as(cloud, service, QuorumBased).quorum(
        {name: facts(views, name, service) or {} for name in names}
    )
    if reported is None or cloud.services[service].strategy.disk:
        return None
    serving, detail = reported
    unknown = [name for name in names if unread(cloud, views, name, service)]
    healthy = {name for name in names if _healthy(views, name, service)}
    extra, unknown_arbitrators = _extra_vote(cloud, views, service)
    # Health checks do not show a split-brain, so they never overrule a healthy member's report that nothing serves.
    if serving == 0 and healthy.difference(unknown):
        return Quorum(0, len(names), False, detail, extra)
    possible = 2 * (serving + len(unknown)) + extra + len(unknown_arbitrators) > len(names)
    if healthy.intersection(unknown) and len(healthy) > serving:
        serving = len(healthy)
        detail = f"{serving} of {len(names)} healthy"
    elif serving == 0 and len(unknown) == len(names):
        detail = f"0 of {len(names)} read"
    unknown += unknown_arbitrators
    if unknown:
        detail += f" ({', '.join(unknown)} unknown)"
    holds = None if possible else False
    if 2 * serving + extra > len(names):
        holds = True
    return Quorum(serving, len(names), holds, detail, extra, tuple(unknown))


def _healthy(views: Views, host: str, service: str) -> bool:
    member = views[host].services.get(service) if host in views else None
    return bool(member and member.health and member.health.ok)


def _extra_vote(cloud: Cloud, views: Views, service: str) -> tuple[int, list[str]]:
    """The votes besides the members' that are known to count, and the arbitrator's host if its vote is unknown."""
    voters = service_as(cloud, service, Replicated).voters or service
    host = cloud.services[voters].tie_breaker
    if host is None:
        return int(voters == "corosync" and len(members(cloud, voters)) == 2), []
    seen: Mapping[str, ServiceView] = views[host.name].services if host.name in views else {}
    arbitrators = [name for name in seen if service_as(cloud, name, Scheduled).arbitrates == voters]
    if any(_healthy(views, host.name, name) for name in arbitrators):
        return 1, []
    if unread(cloud, views, host.name, voters) or any(seen[name].health_timed_out for name in arbitrators):
        return 0, [host.name]
    return 0, []
