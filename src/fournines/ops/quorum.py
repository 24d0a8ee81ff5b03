"""A service's quorum according to an inspection. A member whose facts timed out is unknown, not a lost vote. Pure."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud
from fournines.model.protocols import Scheduled
from fournines.ops.facts import Views, facts, members
from fournines.services import service_as
from fournines.services.protocols import QuorumBased, Replicated


@dataclass(frozen=True, slots=True)
class Quorum:
    serving: int
    """Members that are known to serve together."""
    of: int
    lost: bool
    detail: str
    extra: int = 0
    """A vote besides the members': an arbitrator's, or that of fencing between two controllers."""

    def holds_with(self, members: int) -> bool:
        return 2 * (members + self.extra) > self.of + self.extra


def quorum(cloud: Cloud, views: Views, service: str) -> Quorum | None:
    """None if the service is not quorum-based, or has no members in this cloud."""
    names = members(cloud, service)
    if not names:
        return None
    reported = service_as(cloud, service, QuorumBased).quorum(
        {name: facts(views, name, service) or {} for name in names}
    )
    if reported is None or cloud.services[service].strategy.disk:
        return None
    serving, detail = reported
    seen = {name: views[name].services[service] for name in names if name in views and service in views[name].services}
    late = [name for name, member in seen.items() if member.facts_timed_out]
    healthy = {name for name, member in seen.items() if member.health and member.health.ok}
    # Health checks do not show a split-brain, so they never overrule a healthy member's report that nothing serves.
    extra = _extra_vote(cloud, views, service)
    if not late or not healthy or (serving == 0 and healthy.difference(late)):
        return Quorum(serving, len(names), 2 * serving + extra <= len(names), detail, extra)
    lost = 2 * (serving + len(late)) + extra <= len(names)
    detail = f"{len(healthy)} of {len(names)} healthy, timed out reading the state of {', '.join(late)}"
    return Quorum(max(serving, len(healthy)), len(names), lost, detail, extra)


def _extra_vote(cloud: Cloud, views: Views, service: str) -> int:
    voters = service_as(cloud, service, Replicated).voters or service
    if host := cloud.services[voters].tie_breaker:
        seen = views[host.name].services.items() if host.name in views else ()
        return int(
            any(
                service_as(cloud, name, Scheduled).arbitrates == voters and it.health and it.health.ok
                for name, it in seen
            )
        )
    return int(voters == "corosync" and len(members(cloud, voters)) == 2)
