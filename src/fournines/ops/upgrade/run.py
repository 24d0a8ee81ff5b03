"""The procedure of an upgrade. Guests keep running, and no host is drained.

    each project   upgrade check and online migrations of the old release
                   first controller: stop -> install -> schema -> upgrade check -> start
                   every other host: stop -> install -> start
    then           restart all OpenStack daemons, which lifts RPC pins and loads new libraries
    each project   the rest of the schema -> online migrations

Marks on the hosts record what is left to do, so a killed run can be repeated from any machine.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import compress

from fournines.deploy import causes
from fournines.deploy import stages as deploy
from fournines.deploy.apply import WRITE_TIMEOUT
from fournines.deploy.gather import desired_state, look
from fournines.deploy.package_source import upgraded
from fournines.deploy.rollout import Rollout
from fournines.deploy.transport import run_parallel
from fournines.errors import HostError, NinesError
from fournines.events import Event
from fournines.model.steps import Command, Stage
from fournines.ops.guard import Guard, guarded, require_applied
from fournines.ops.maintain.site import ANSWER_S, Site
from fournines.ops.moved import restart_moved, restart_supervised
from fournines.ops.update.onhost.package_updates import UPGRADE_MARKS
from fournines.ops.update.pending import Update, ask, some
from fournines.ops.upgrade.projects import Member, Project, batches, chosen, projects
from fournines.parallel import parallel
from fournines.services import catalogue
from fournines.services.openstack.common import database
from fournines.state import State

_RESTART = "restart"
"""The mark of a host with new packages. The first controller also has one for each unfinished project."""
_INSTALLED = ".installed"
"""The suffix of a further mark, for a project that all hosts have."""


@dataclass(frozen=True, slots=True)
class Upgrader:
    """Its methods raise NinesError."""

    site: Site
    stages: tuple[Stage, ...]
    every: Sequence[Project]

    @staticmethod
    def of(site: Site) -> Upgrader:
        if site.cloud.package_source.openstack is None:
            message, remedy = "the cloud file names no later release", "add site.openstack, and run nines apply"
            raise NinesError(message, remedy, code="UPGRADE-NOT-DECLARED")
        if supervised := [name for name in upgraded(site.cloud) if catalogue()[name].supervised(site.cloud)]:
            raise NinesError(
                f"Pacemaker runs {', '.join(supervised)}, and would start daemons while their packages change",
                "hand them to systemd for the upgrade, as docs/pair.md describes",
                code="UPGRADE-SUPERVISED",
            )
        if site.cloud.cells and "nova" in upgraded(site.cloud):
            message, remedy = "cannot upgrade Nova in a cloud with `cells`", "leave it out of site.openstack.services"
            raise NinesError(message, remedy, code="UPGRADE-CELLS")
        stages = deploy.stages(site.cloud, site.vault)
        return Upgrader(site, stages, projects(site.cloud, stages))

    def survey(self) -> dict[str, dict[str, list[Update]]]:
        """Project -> host -> packages to change, for the projects with something to do."""
        unfinished = self._marks(self._first)
        if not unfinished:
            require_applied(self.site, self.stages)
        self.site.observer(Event("start", "look", "refreshing the package lists"))
        found: dict[str, dict[str, list[Update]]] = {}
        refreshed: set[str] = set()
        for project in chosen(self.site.cloud, self.every):
            verbs = {host: "pending" if host in refreshed else "list" for host in project.members}
            pending = run_parallel(
                {h: lambda h=h, p=project, v=verb: self._pending(p, h, v) for h, verb in verbs.items()}
            )
            refreshed |= verbs.keys()
            if any(pending.values()) or project.name in unfinished:
                found[project.name] = {host: each for host, each in pending.items() if each}
        self.site.observer(Event("done", "look", "package lists"))
        return found

    def upgrade(self, state: State, tolerated: int, converge: Callable[[], object]) -> tuple[list[str], dict[str, int]]:
        """Returns the upgraded projects, and the probes' requests by outcome. The caller holds the lock."""
        waiting = self.survey()
        if not (todo := [project for project in self.every if project.name in waiting]):
            return [], {}
        with guarded(self.site, state, tolerated) as guard:
            marks = self._marks(self._first)
            for project in (project for project in todo if project.name not in marks):
                self._check(project)
                self._manage(project, "online migrations", project.upgrade.online)
            for project in todo:
                self._mark(self._first, project.name)
            for project in todo:
                if waiting[project.name] or f"{project.name}{_INSTALLED}" not in marks:
                    self._roll_out(project, guard)
                    self._mark(self._first, f"{project.name}{_INSTALLED}")
            self._restart_all(guard)
            for project in todo:
                if project.upgrade.expand:
                    self._manage(project, "schema contraction", project.database.upgrade or project.database.migrate)
                self._manage(project, "online migrations", project.upgrade.online)
            converge()
            guard.judge("the migrations")
            done = (f"{project.name}{suffix}" for project in todo for suffix in (_INSTALLED, ""))
            self._shell(self._first, 'cd "$0" && rm -f -- "$@"', *done)
            return [project.name for project in todo], guard.probes.counts()

    def _roll_out(self, project: Project, guard: Guard) -> None:
        began, cloud = time.monotonic(), self.site.cloud
        self.site.observer(Event("start", project.name, "downloading"))
        found = run_parallel({host: lambda h=host: self._pending(project, h, "download") for host in project.members})
        old = {host for host, pending in found.items() if pending != []}
        controllers = [host for host in project.members if "control" in cloud.host(host).roles]

        def upgrade(host: str) -> None:
            if host in old:
                self._install(project, host)
            # Debian's maintainer scripts edit some of the cloud's files, also after the run has been killed.
            resources = desired_state(self.stages)[host].data()
            self.site.call(project.name, host, {"op": "write", "resources": resources}, WRITE_TIMEOUT)
            if host == self._first:
                self._lead(project, [name for name in controllers if name in old and name != host])
            self._run(host, project.members[host], "start")

        for host in controllers:
            upgrade(host)
        others = [host for host in project.members if host not in controllers]
        # The guard would wait for their daemons for ever.
        stopped = list(compress(others, parallel(lambda host: self._left_stopped(project, host), others)))
        parallel(upgrade, stopped)
        guard.judge(f"{project.name} on the controllers")
        for batch in batches(cloud, (host for host in others if host not in stopped)):
            parallel(upgrade, batch)
            guard.judge(f"{project.name} on {some(batch)}")
        self.site.observer(Event("done", project.name, "installed", seconds=time.monotonic() - began))

    def _left_stopped(self, project: Project, host: str) -> bool:
        """Whether an interrupted run has stopped daemons there and not started them again."""
        units = [unit for each in project.members[host] for unit in each.units]
        states = self._shell(
            host, 'test ! -e "$0/$1" || { shift; systemctl is-active -- "$@" || :; }', _RESTART, *units
        )
        return any(state != "active" for state in states.split())

    def _install(self, project: Project, host: str) -> None:
        """The daemons stop first, or they would import modules of the new release."""
        site = self.site
        self._mark(host, _RESTART)
        self._systemctl(project.name, host, "stop", [unit for each in project.members[host] for unit in each.units])
        site.observer(Event("start", project.name, "installing", host))
        site.call(project.name, host, {"op": "upgrade", "packages": project.packages(host)}, WRITE_TIMEOUT)

    def _lead(self, project: Project, old_controllers: Sequence[str]) -> None:
        """What the first controller does before its daemons start."""
        own = project.database
        # This refuses options that the new release does not have.
        look(tuple(member.stage for member in project.members[self._first]), self.site.fleet)
        self._manage(project, "schema migration", project.upgrade.expand or own.upgrade or own.migrate)
        self._check(project)
        if together := project.upgrade.together:
            self._systemctl(project.name, self._first, "start", together)
            parallel(lambda host: self._systemctl(project.name, host, "stop", together), old_controllers)

    def _restart_all(self, guard: Guard) -> None:
        def restart(host: str) -> None:
            for project in self.every:
                for member in project.members.get(host, ()):
                    restart_supervised(self.site, member.stage.name, host)
                self._run(host, project.members.get(host, ()), "restart")
            self._shell(host, 'rm -f "$0/$1"', _RESTART)

        hosts = list(dict.fromkeys(host for project in self.every for host in project.members))
        marked = [host for host, marks in zip(hosts, parallel(self._marks, hosts), strict=True) if _RESTART in marks]
        for batch in batches(self.site.cloud, marked):
            parallel(restart, batch)
            guard.judge(f"the restarts on {some(batch)}")
        restart_moved(self.site)

    def _run(self, host: str, members: Iterable[Member], action: str) -> None:
        """Start or restart each member, and wait until it is healthy."""
        for member in members:
            self._systemctl(member.stage.name, host, action, member.units)
            needs = causes.needed_by(member.stage, self.stages)
            Rollout(member.stage, (), self.site.fleet, self.site.observer, needs).await_health([member.part])

    def _systemctl(self, stage: str, host: str, action: str, units: Sequence[str]) -> None:
        if units:
            self.site.observer(Event("change", stage, f"{action} {', '.join(units)}", host))
            command = ("sh", "-c", 'echo "progress: $1" >&2; exec systemctl "$0" -- "$@"', action, *units)
            bound, remedy = self.site.cloud.timers.member_start + ANSWER_S, f"see nines logs {host}, then run it again"
            self.site.stream(stage, host, command, bound, code="UNIT-FAILED", remedy=remedy)

    def _check(self, project: Project) -> None:
        command = project.upgrade.check
        output = self._manage(project, "upgrade check", command and f"{command} 2>&1; test $? -le 1")
        for line in warnings(output):
            self.site.note(project.name, f"warning of the upgrade check: {line}")

    def _manage(self, project: Project, what: str, command: str | None) -> str:
        if command is None:
            return ""
        site, began = self.site, time.monotonic()
        site.observer(Event("start", project.name, what, self._first))
        try:
            output = site.run(self._first, database.manage(site.cloud, project.database, command))
        except HostError as error:
            message, remedy = f"{project.name}: {what}: {error.message}", "correct that, then run it again"
            raise NinesError(message, remedy, code="UPGRADE-STEP-FAILED") from error
        site.observer(Event("done", project.name, what, self._first, time.monotonic() - began))
        return output

    def _pending(self, project: Project, host: str, verb: str) -> list[Update] | None:
        """None after an interrupted installation."""
        found = ask(self.site.fleet, host, "release", verb, *project.packages(host))
        return None if found is None else [Update(**each) for each in found]

    @property
    def _first(self) -> str:
        return database.hosts(self.site.cloud)[0].name

    def _marks(self, host: str) -> list[str]:
        return self._shell(host, 'test ! -d "$0" || ls "$0"').split()

    def _mark(self, host: str, name: str) -> None:
        self._shell(host, 'mkdir -p "$0" && touch "$0/$1" && sync "$0"', name)

    def _shell(self, host: str, script: str, *words: str) -> str:
        return self.site.run(host, Command(awaits="", argv=("sh", "-c", script, UPGRADE_MARKS, *words), timeout=120))


def warnings(table: str) -> list[str]:
    """The checks with the result Warning in the output of oslo.upgradecheck, each on one line. Pure."""
    cells = (" ".join(each.replace("|", " ").split()).strip("+- ") for each in table.split("\n+--"))
    return [each for each in cells if "Result: Warning" in each]
