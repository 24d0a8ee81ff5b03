"""Begins or resumes an upgrade.

The checkpoint holds its scope: the hosts of each project. Further hosts may need packages when it resumes, because a
skipped one is back or the suite has updates. They follow in another round, once the interrupted work is complete.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from fournines.deploy.rolling.runner import Runner
from fournines.deploy.skip_hosts import skippable
from fournines.errors import HostError, NinesError
from fournines.model.steps import Command
from fournines.ops.maintain.site import Site
from fournines.ops.rolling import Converge, Tolerance, guarded, runner_for
from fournines.ops.update.onhost.package_updates import UPGRADE_MARKS
from fournines.ops.update.pending import Update
from fournines.ops.upgrade.phases import Procedure
from fournines.ops.upgrade.projects import Project, chosen, outages, projects
from fournines.ops.upgrade.releases import release_name
from fournines.ops.upgrade.survey import USE_SNAPSHOT, Plans, new_releases, require_forced_down, survey
from fournines.parallel import parallel
from fournines.services.openstack.common import database
from fournines.state import State

OPERATION = "upgrade"


@dataclass(frozen=True, slots=True)
class _Round:
    number: int
    project: Project
    hosts: Sequence[str]

    @property
    def suffix(self) -> str:
        return f" #{self.number}" if self.number > 1 else ""


class Upgrader:
    """For one run. The caller holds the lock. Raises NinesError, as do its methods."""

    def __init__(self, site: Site) -> None:
        if site.cloud.package_source.openstack is None:
            message, remedy = "the cloud file names no later release", "add site.openstack, and run nines apply"
            raise NinesError(message, remedy, code="UPGRADE-NOT-DECLARED")
        self._site, self._stages = site, site.stages()
        self._every = projects(site.cloud, self._stages)
        self._chosen = chosen(site.cloud, self._every)
        self._procedure = Procedure(site, self._stages)
        self._runner = runner_for(site, OPERATION)
        self._first = database.hosts(site.cloud)[0].name
        self._marks = self._legacy(self._first, 'test ! -d "$0" || ls "$0"').split()
        self._begun = self._begun_rounds()

    def survey(self) -> dict[str, dict[str, Sequence[Update]]]:
        """Project -> host -> packages to change, for the projects with something to do."""
        found, rounds = self._plan(dry_run=True)
        names = (each.project.name for each in rounds)
        return {name: {host: plan for host, plan in found[name].items() if plan} for name in names}

    def upgrade(self, state: State, tolerance: Tolerance, converge: Converge) -> tuple[list[str], dict[str, int]]:
        """Returns the upgraded projects, and the probes' requests by outcome."""
        _, rounds = self._plan(dry_run=False)
        if not rounds:
            self._remove_marks()
            self._runner.finish()
            return [], {}
        todo = {each.project.name: each.project for each in rounds}
        with guarded(self._runner, self._site, state, tolerance) as (runner, probes):
            for each in rounds:
                if self._first in each.hosts and not self._rounds_of(each.project):
                    self._procedure.preflight(each.project)
            for each in rounds:
                runner.checkpoint.put(OPERATION, f"round {each.number} {each.project.name}", each.hosts)
            self._run(runner, rounds, todo)
            converge(runner=runner)
            runner.judge("the upgrade")
            self._remove_marks()
            return [*todo], probes.counts()

    def _run(self, runner: Runner, rounds: Sequence[_Round], todo: Mapping[str, Project]) -> None:
        runner.baseline()
        for each in rounds:
            for phase in self._procedure.installation(each.project, each.hosts, self._remaining(each), each.suffix):
                runner.run(phase)
        # Until now, a skipped host could still return to service.
        require_forced_down(self._site, todo)
        changed = {host for each in rounds for host in each.hosts or each.project.members}
        for phase in self._procedure.restarts(self._every, changed, rounds[-1].suffix):
            runner.run(phase)
        runner.run(self._procedure.migrations([*todo.values()], rounds[-1].suffix))

    def _plan(self, *, dry_run: bool) -> tuple[Mapping[str, Plans], list[_Round]]:
        cloud = self._site.cloud
        try:
            found = survey(self._site, self._stages, self._chosen, resuming=bool(self._begun), dry_run=dry_run)
        except HostError as error:
            if all(skippable(cloud.host(name)) for name in error.hosts):
                flags = "".join(f" --without {name}" for name in sorted({*cloud.away, *error.hosts}))
                error.remedy = "; ".join(filter(None, (error.remedy, f"or skip a dead host: nines upgrade{flags}")))
            raise
        number = max((each.number for each in self._begun), default=0) + 1
        added = (_Round(number, it, self._further_hosts(it, found[it.name])) for it in self._chosen)
        rounds = [*self._begun, *(each for each in added if each.hosts)]
        require_forced_down(self._site, [each.project.name for each in rounds])
        if any(self._first in each.hosts for each in rounds) and (names := outages(cloud, self._every)):
            self._site.note(OPERATION, f"outage: requests fail while these move or restart: {', '.join(names)}")
        return found, rounds

    def _further_hosts(self, project: Project, plans: Plans) -> list[str]:
        """One upgrade never takes a project to a second release: the migrations of the first must come between."""
        begun = self._rounds_of(project)
        remaining = {host for each in begun for host in self._remaining(each)}
        further = {host: plan for host, plan in plans.items() if plan and host not in remaining}
        done = (plan for host, plan in further.items() if begun and not skippable(self._site.cloud.host(host)))
        for name, old, new in (each for plan in done for each in new_releases(plan)):
            text = f"the suite now has {name} {release_name(new)}, and the upgrade to {release_name(old)} is unfinished"
            if remaining:
                remedy = USE_SNAPSHOT.format(release=release_name(old))
                raise NinesError(text, remedy, code="UPGRADE-UNSUPPORTED-RELEASE")
            self._site.note(name, f"{text}: finishing that first")
            return []
        # A host on which apt cannot plan lacks them too.
        return [host for host, plan in plans.items() if further and plan != [] and host not in remaining]

    def _remaining(self, own: _Round) -> list[str]:
        names = {host: self._procedure.phase_name(own.project, host, own.suffix) for host in own.project.members}
        return [host for host in own.hosts if host in names and host not in self._runner.completed(names[host])]

    def _rounds_of(self, project: Project) -> list[_Round]:
        return [each for each in self._begun if each.project is project]

    def _begun_rounds(self) -> list[_Round]:
        """In order. Earlier releases of nines left marks: PROJECT, and PROJECT.installed once all hosts had it."""
        hosts = {
            (1, it.name): [host for host in it.members if f"{it.name}.installed" not in self._marks]
            for it in self._every
            if it.name in self._marks
        }
        for key, own in self._runner.checkpoint.section(OPERATION).items():
            if key.startswith("round "):
                hosts[int(key.split()[1]), key.split()[2]] = own
        found = (_Round(at, it, own) for it in self._chosen for (at, name), own in hosts.items() if name == it.name)
        return sorted(found, key=lambda each: each.number)

    def _remove_marks(self) -> None:
        parallel(lambda host: self._legacy(host, 'rm -rf "$0"'), {host for it in self._every for host in it.members})

    def _legacy(self, host: str, script: str) -> str:
        return self._site.run(host, Command.shell(script, UPGRADE_MARKS, timeout=120))
