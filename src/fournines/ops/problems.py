"""The cloud's problems, as the guard of a rolling operation compares them."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from fournines.deploy.inspect import HostView, read_facts
from fournines.deploy.rolling.guard import Problem
from fournines.deploy.rolling.phase import CLOUD
from fournines.model.cloud import Cloud
from fournines.ops import status
from fournines.ops.facts import Views, members
from fournines.ops.maintain.site import Site
from fournines.services import StatusLine


class Problems:
    """Implements `Guard.problems`. `notes`: codes of status lines that count as problems too."""

    def __init__(self, site: Site, notes: Collection[str] = ()) -> None:
        self._site = site
        self._notes = notes
        self._views: dict[str, dict[str, HostView]] = {}

    def __call__(self, scope: str, changed: Collection[str]) -> list[Problem]:
        site = self._site
        if scope == CLOUD:
            views = site.look()
            lines = status.lines(site.cloud, site.vault, views)
        else:
            services = watched(site.cloud, scope)
            views = self._facts(scope, services, changed)
            lines = status.service_lines(site.cloud, views, services)
        return [
            Problem(line.code, line.subject, host, line.text)
            for line in (*lines, *_unreadable(views))
            if line.trouble or line.code in self._notes
            for host in line.hosts or ("",)
            if host not in site.cloud.away
        ]

    def _facts(self, scope: str, services: Collection[str], changed: Collection[str]) -> Views:
        """Compute hosts are read once, and again after their own restart, so that a rollout stays linear."""
        cloud, known = self._site.cloud, self._views.setdefault(scope, {})
        hosts = {host for name in services for host in members(cloud, name)} - cloud.away
        current = {host for host, view in known.items() if view.whole and cloud.host(host).compute_only}
        known.update(read_facts(cloud, self._site.fleet, hosts - current.difference(changed), services))
        return known


def watched(cloud: Cloud, stage: str) -> list[str]:
    """The services whose facts show that a restart in this stage did harm. Damage to replicated data is reported by
    the service that coordinates the replicas, as an OSD's is by the monitors."""
    if (placement := cloud.services.get(stage)) is None:
        return []
    needs = placement.needs if placement.strategy.alive == "all-but-one" else ()
    return [stage, *(need.target for need in needs if need.orders and need.target in cloud.services)]


def _unreadable(views: Views) -> Iterable[StatusLine]:
    """Without facts a service reports no problem, which must not pass for health."""
    for host, view in views.items():
        for name, member in view.services.items():
            if member.problem:
                text = f"{name} on {host}: {member.problem}"
                yield StatusLine(text, trouble=True, code="SERVICE-STATE-UNKNOWN", subject=name, hosts=(host,))
