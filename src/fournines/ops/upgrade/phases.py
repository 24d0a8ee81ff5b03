"""The procedure of an upgrade, as phases of the rolling runner. Guests keep running, and no host is drained.

    each project   the controllers of each further cell, then the cloud's own:
                       the first: stop -> install -> schema -> upgrade check -> start
                       the others: stop -> install -> start
                   every other host: stop -> install -> start
    then           restart all OpenStack daemons, which lifts RPC pins and loads new libraries
    each project   the rest of the schema -> online migrations, in each cell

Cells precede the APIs: those read each cell's database, and an old compute host needs its cell's conductors to backport
the objects of the new release.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from functools import partial

from fournines.deploy.apply import WRITE_TIMEOUT
from fournines.deploy.driver import drivers
from fournines.deploy.gather import desired_state, gather
from fournines.deploy.rolling.phase import CLOUD, Phase
from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model import cells
from fournines.model.steps import Stage
from fournines.ops.maintain.plan import related
from fournines.ops.maintain.site import Site
from fournines.ops.upgrade.daemons import Daemons, failover_restart
from fournines.ops.upgrade.projects import Project
from fournines.ops.upgrade.survey import Plans, plans
from fournines.services.openstack.common import database
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.nova import cell as nova_cell
from fournines.services.pacemaker import managed


class Procedure:
    """Run each phase before taking the next: they follow from the hosts' state. The methods raise NinesError.

    `suffix` makes the names of repeated phases unique.
    """

    def __init__(self, site: Site, stages: Sequence[Stage]) -> None:
        self._site, self._cloud = site, site.cloud
        self._drivers = drivers(stages, site.fleet, site.observer)
        self._desired = desired_state(stages)
        self._first = database.hosts(site.cloud)[0].name
        self._computes = {host.name for host in site.cloud.hosts if host.compute_only}
        self._batch_size = len(site.cloud.having("compute")) // 10

    def preflight(self, project: Project) -> None:
        """With the old release."""
        self._check(project)
        self._online_migrations(project)

    def phase_name(self, project: Project, host: str, suffix: str) -> str:
        """Compute hosts share a phase."""
        return f"{project.name}{suffix}" if host in self._computes else f"{project.name}/{host}{suffix}"

    def installation(
        self, project: Project, hosts: Collection[str], remaining: Collection[str], suffix: str
    ) -> Iterable[Phase]:
        """`remaining`: those of `hosts` that no earlier run has completed."""
        site, cloud, began = self._site, self._cloud, time.monotonic()
        site.observer(Event("start", project.name, "downloading"))
        old = plans(site, project, dict.fromkeys(remaining, "download"))
        old = {host: plan for host, plan in old.items() if plan != []}
        moves = managed.moves(cloud, project.name)

        def phase(own: Sequence[str], peers: Collection[str]) -> Phase:
            return Phase(
                name=self.phase_name(project, own[0], suffix),
                hosts=own,
                restarts=lambda host: [each.interruption(each.units) for each in self._daemons(project, host)],
                work=partial(self._upgrade, project, old),
                # A host that has its packages only starts daemons.
                peers=lambda host: peers if host in old else (),
                batchable=self._computes,
                batch_size=self._batch_size,
                outage=self._controllers(None) if moves else (),
            )

        waiting = [host for host in project.members if host in hosts]
        for cell in (*self._cells(project), None):
            group = [host for host in waiting if host in self._controllers(cell)]
            for at, host in enumerate(group):
                # From the first one's start until their own turn, the others lack daemons.
                degraded = group[at + 1 :] if project.upgrade.together and not moves else []
                leads = host == database.hosts(cloud, cell)[0].name
                peers = related(cloud, host).difference(() if leads else degraded)
                yield replace(phase([host], peers), scope=None if degraded else CLOUD)
                waiting.remove(host)
        yield from (phase([host], related(cloud, host)) for host in waiting if host not in self._computes)
        if computes := [host for host in waiting if host in self._computes]:
            # Hosts that an earlier upgrade skipped cannot hand over: Nova rejects every change of their services.
            yield replace(phase(computes, ()), repair=self._first not in hosts)
        site.observer(Event("done", project.name, "installed", seconds=time.monotonic() - began))

    def restarts(self, projects: Sequence[Project], changed: Collection[str], suffix: str) -> Iterable[Phase]:
        """Of these projects' daemons on the hosts with new packages."""
        members: dict[str, dict[str, Daemons]] = {}
        for project in projects:
            for host in (host for host in project.members if host in changed):
                members.setdefault(host, {}).update({it.driver.stage.name: it for it in self._daemons(project, host)})

        def restart(host: str) -> None:
            for each in members[host].values():
                each.restart(each.stationary)
                each.driver.await_health(each.part)

        yield Phase(
            name=f"restart{suffix}",
            hosts=sorted(members, key=lambda host: host in self._computes),
            restarts=lambda host: [each.interruption(each.stationary) for each in members[host].values()],
            work=restart,
            peers=partial(related, self._cloud),
            batchable=self._computes,
            batch_size=self._batch_size,
        )
        for service in dict.fromkeys(name for own in members.values() for name in own):
            yield from failover_restart(self._site, self._drivers[service], f"restart{suffix}")

    def migrations(self, projects: Sequence[Project], suffix: str) -> Phase:
        """Those that the old release does not tolerate."""

        def migrate(host: str) -> None:
            for project in projects:
                if project.upgrade.expand:
                    own = project.database
                    self._manage(own, "schema contraction", own.upgrade or own.migrate, host)
                self._online_migrations(project)

        return Phase(name=f"migrations{suffix}", hosts=[self._first], work=migrate)

    def _upgrade(self, project: Project, old: Plans, host: str) -> None:
        site, members, cell = self._site, self._daemons(project, host), self._cloud.host(host).cell
        if host in old:
            # Or they would import modules of the new release.
            for each in members:
                self._fail_over(each, intact=old[host] is not None)
            for each in reversed(members):
                each.stop(each.stationary)
            site.observer(Event("start", project.name, "installing", host))
            site.call(project.name, host, {"op": "upgrade", "packages": project.packages(host)}, WRITE_TIMEOUT)
        # Debian's maintainer scripts edit some of the cloud's files, also after the run has been killed.
        site.call(project.name, host, {"op": "write", "resources": self._desired[host].data()}, WRITE_TIMEOUT)
        if cell in (None, *self._cells(project)) and host == database.hosts(self._cloud, cell)[0].name:
            self._migrate_schema(project, cell, host)
            self._take_over(project, host, [it for it in self._controllers(cell) if it in old and it != host])
        for each in members:
            each.start(each.units)
            each.driver.await_health(each.part)

    def _fail_over(self, member: Daemons, *, intact: bool) -> None:
        """This may be the first start of the new release. If it fails, Pacemaker may return to this host's old one."""
        if not member.moving:
            return
        try:
            member.stop(member.moving)
            for part in (part for host, part in member.driver.parts.items() if host != member.host):
                member.driver.await_health(part)
        except NinesError:
            if intact:
                with contextlib.suppress(NinesError):
                    member.start(member.moving)
            raise

    def _migrate_schema(self, project: Project, cell: str | None, host: str) -> None:
        # This refuses options that the new release does not have.
        own_parts = (
            replace(each.stage, parts=(each.part,), steps=(), preflight_checks=()) for each in project.members[host]
        )
        gather(tuple(own_parts), self._site.fleet)
        own = nova_cell.DATABASE if cell else project.database
        self._manage(own, "schema migration", project.upgrade.expand or own.upgrade or own.migrate, host)
        if not cell:
            self._check(project)

    def _take_over(self, project: Project, host: str, others: Sequence[str]) -> None:
        """See `Upgrade.together`. Daemons that fail over are never of two releases."""
        together = {*project.upgrade.together}
        leaving = [each for other in others for each in self._daemons(project, other)]
        # They have had all new jobs since this host's daemons stopped.
        for each in leaving:
            for disruption in each.interruption(together.intersection(each.stationary)).disruptions:
                for step in disruption.before:
                    each.driver.run_step(step, optional=step.advisory)
        for each in self._daemons(project, host):
            each.start(together.intersection(each.stationary))
        for each in leaving:
            each.stop(together.intersection(each.stationary))

    def _check(self, project: Project) -> None:
        if command := project.upgrade.check:
            output = self._manage(self._all_cells(project), "upgrade check", f"{command} 2>&1; test $? -le 1")
            for line in warnings(output):
                self._site.note(project.name, f"warning of the upgrade check: {line}")

    def _online_migrations(self, project: Project) -> None:
        if command := project.upgrade.online:
            self._manage(self._all_cells(project), "online migrations", command)
        for cell in self._cells(project):
            self._manage(self._all_cells(project), f"online migrations in {cell}", nova_cell.online_migrations(cell))

    def _all_cells(self, project: Project) -> Database:
        """Only the local proxy leads to further cells, so commands that read them must not bypass it."""
        return replace(project.database, conf=None) if self._cells(project) else project.database

    def _manage(self, own: Database, what: str, command: str, host: str | None = None) -> str:
        site, host, began = self._site, host or self._first, time.monotonic()
        site.observer(Event("start", own.service, what, host))
        try:
            output = site.run(host, database.manage(site.cloud, own, command))
        except HostError as error:
            message, remedy = f"{own.service}: {what}: {error.message}", "correct that, then run it again"
            raise NinesError(message, remedy, code="UPGRADE-STEP-FAILED") from error
        site.observer(Event("done", own.service, what, host, time.monotonic() - began))
        return output

    def _cells(self, project: Project) -> Collection[str]:
        return self._cloud.cells if project.name == nova_cell.DATABASE.service else ()

    def _controllers(self, cell: str | None) -> list[str]:
        return [host.name for host in cells.controllers(self._cloud, cell)]

    def _daemons(self, project: Project, host: str) -> list[Daemons]:
        return [Daemons(self._site, self._drivers[each.stage.name], host) for each in project.members[host]]


def warnings(table: str) -> list[str]:
    """The checks with the result Warning in the output of oslo.upgradecheck, each on one line. Pure."""
    cells = (" ".join(each.replace("|", " ").split()).strip("+- ") for each in table.split("\n+--"))
    return [each for each in cells if "Result: Warning" in each]
