"""A service's quorum according to an inspection. A member whose facts timed out is unknown, not a lost vote. Pure."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud
from fournines.ops.facts import Views, facts, members
from fournines.services import catalogue


@dataclass(frozen=True, slots=True)
class Quorum:
    serving: int
    """Members that are known to serve together."""
    of: int
    lost: bool
    detail: str


def quorum(cloud: Cloud, views: Views, service: str) -> Quorum | None:
    """None if the service is not quorum-based, or has no members in this cloud."""
    names = members(cloud, service)
    reported = catalogue()[service].quorum({name: facts(views, name, service) or {} for name in names})
    if not names or reported is None:
        return None
    serving, detail = reported
    seen = {name: views[name].services[service] for name in names if name in views and service in views[name].services}
    late = [name for name, member in seen.items() if member.facts_timed_out]
    healthy = {name for name, member in seen.items() if member.health and member.health.ok}
    # Health checks do not show a split-brain, so they never overrule a healthy member's report that nothing serves.
    if not late or not healthy or (serving == 0 and healthy.difference(late)):
        return Quorum(serving, len(names), 2 * serving <= len(names), detail)
    lost = 2 * (serving + len(late)) <= len(names)
    detail = f"{len(healthy)} of {len(names)} healthy, timed out reading the state of {', '.join(late)}"
    return Quorum(max(serving, len(healthy)), len(names), lost, detail)
