"""What an upgrade would install, and the reasons to refuse it. The functions raise NinesError."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial

from fournines.deploy import base, package_source
from fournines.deploy.apply import WRITE_TIMEOUT
from fournines.deploy.gather import HostState, gather
from fournines.deploy.skip_hosts import skippable, stages_without
from fournines.deploy.transport import run_parallel
from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model.cloud import Cloud
from fournines.model.steps import Stage
from fournines.ops.guard import require_applied
from fournines.ops.maintain.site import Site
from fournines.ops.update.pending import Update, ask
from fournines.ops.upgrade.projects import Project
from fournines.ops.upgrade.releases import MAJORS_2025_1, project_of, reachable, release, release_name
from fournines.services.openstack.common import database

Plans = Mapping[str, Sequence[Update] | None]
"""Host -> the packages to change. None: an installation was interrupted, and apt cannot plan."""
USE_SNAPSHOT = "set site.openstack.mirror to a snapshot of the suite that has {release}; see docs/operate/upgrades.md"


def survey(
    site: Site, stages: tuple[Stage, ...], projects: Sequence[Project], *, resuming: bool, dry_run: bool
) -> dict[str, Plans]:
    """By project. `apply` refuses mixed releases, so with those this sets the apt source itself."""
    hosts = {host for project in projects for host in project.members}
    unapplied = hosts
    if not resuming:
        unapplied = behind(site.cloud, projects, gather(stages, site.fleet))
        require_applied(site, stages_without(stages, unapplied))
    if not dry_run:
        resources = [{**each.as_data(), "service": base.NAME} for each in package_source.resources(site.cloud)]
        request = {"op": "write", "resources": resources}
        run_parallel({host: partial(site.call, "look", host, request, WRITE_TIMEOUT) for host in unapplied})
    site.observer(Event("start", "look", "refreshing the package lists"))
    found: dict[str, Plans] = {}
    for project in projects:
        found[project.name] = plans(site, project, {it: "list" if it in hosts else "pending" for it in project.members})
        hosts = hosts - project.members.keys()
        for host, plan in found[project.name].items():
            if plan is None and not resuming:
                remedy = f"run on {host}: dpkg --configure -a"
                raise HostError(host, "an installation was interrupted", remedy, code="APT-INSTALL-FAILED")
    site.observer(Event("done", "look", "package lists"))
    return found


def plans(site: Site, project: Project, verbs: Mapping[str, str]) -> Plans:
    """`verbs`: for each host, see `package_updates.py release`. Each plan is checked: apt refreshes its lists daily."""

    def plan(host: str) -> list[Update] | None:
        found = ask(site.fleet, host, "release", verbs[host], *project.packages(host))
        return None if found is None else [Update(**each) for each in found]

    found = run_parallel({host: partial(plan, host) for host in verbs})
    for host, each in found.items():
        refuse_unsupported(site.cloud, host, each or ())
    return found


def new_releases(plan: Iterable[Update]) -> Iterable[tuple[str, int, int]]:
    """(project, installed release, new release). Pure."""
    for each in plan:
        if each.installed and (name := project_of(each.name)) and each.name == f"python3-{name}":
            old, new = release(name, each.installed), release(name, each.version)
            if old != new:
                yield name, old, new


def refuse_unsupported(cloud: Cloud, host: str, plan: Iterable[Update]) -> None:
    """Invariant: a service's release changes only if `site.openstack` covers it, and to a `reachable` one. Pure."""
    for name, old, new in (each for each in new_releases(plan) if each[0] in cloud.services):
        change = f"{host}: {name} would go from {release_name(old)} to {release_name(new)}"
        if new not in reachable(old):
            last = reachable(old)[-1]
            raise NinesError(
                f"{change}; upstream supports only {' or '.join(map(release_name, reachable(old)[1:]))}",
                USE_SNAPSHOT.format(release=f"{name} {MAJORS_2025_1[name] + last}"),
                code="UPGRADE-UNSUPPORTED-RELEASE",
            )
        if name not in package_source.upgraded(cloud):
            message, remedy = f"{change} as a dependency, unmigrated", f"add {name} to site.openstack.services"
            raise NinesError(message, remedy, code="UPGRADE-UNSUPPORTED-RELEASE")


def behind(cloud: Cloud, projects: Iterable[Project], states: Mapping[str, HostState]) -> set[str]:
    """The hosts that an earlier upgrade has skipped. Pure."""

    def installed(project: str, host: str) -> list[int]:
        return [release(project, it) for name, it in states[host].versions.items() if project_of(name) == project]

    return {
        host
        for project in projects
        for current in installed(project.name, database.hosts(cloud)[0].name)[:1]
        for host in project.members
        if skippable(cloud.host(host)) and any(each < current for each in installed(project.name, host))
    }


def require_forced_down(site: Site, projects: Collection[str]) -> None:
    """Nova's minimum service version ignores a skipped host only if it is forced down. RPC pins and online migrations
    then proceed without it, and Nova rejects its heartbeats until it is upgraded (`ServiceTooOld`)."""
    skipped = [host for host in site.cloud.having("compute") if host.name in site.cloud.away and "nova" in projects]
    query = "SELECT host FROM nova.services WHERE `binary` = 'nova-compute' AND NOT deleted AND NOT forced_down"
    for host in skipped:
        if host.name in site.run(database.hosts(site.cloud, host.cell)[0].name, database.write(query)).split()[1:]:
            raise NinesError(
                f"cannot skip {host.name}: it is not forced down, so it would keep Nova's RPC at the old release",
                f"drop --without {host.name} if it runs. If it is powered off: openstack --os-compute-api-version 2.11 "
                f"compute service set --down {host.name} nova-compute",
                code="UPGRADE-HOST-NOT-DOWN",
            )
