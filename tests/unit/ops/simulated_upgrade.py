"""Hosts with packages, units, schemas and a Pacemaker in memory. They assert an upgrade's rules at each action."""

import contextlib
import json
import math
from dataclasses import replace
from types import SimpleNamespace

from fournines.deploy.driver import StageDriver
from fournines.deploy.rolling import preconditions, runner
from fournines.deploy.rolling.checkpoint import Checkpoint
from fournines.deploy.skip_hosts import stages_without
from fournines.errors import WaitError
from fournines.events import silent
from fournines.model import cells
from fournines.model.resources import Unit
from fournines.ops import rolling
from fournines.ops.maintain.plan import related
from fournines.ops.upgrade import phases, run, survey
from fournines.ops.upgrade.projects import chosen, projects
from fournines.ops.upgrade.releases import MAJORS_2025_1
from fournines.services import catalogue
from fournines.services.openstack.common import database


class KilledError(Exception):
    pass


class Topology:
    def __init__(self, cloud, stages):
        self.cloud, self.stages, self.every = cloud, stages, projects(cloud, stages)
        self.project, self.units, self.pacemaker, self.moving = {}, {}, set(), set()
        self.related = {host.name: related(cloud, host.name) for host in cloud.hosts}
        for project in self.every:
            for member in (each for own in project.members.values() for each in own):
                service, resources = catalogue()[member.stage.name], member.part.resources
                own = [
                    it for it in resources if isinstance(it, Unit) and it.name in {*service.log_units} - {*service.jobs}
                ]
                self.units[service.name, member.part.host] = [each.name for each in own]
                self.project |= {each.name: project.name for each in own}
                self.pacemaker |= {each.name for each in own if not each.running}
                self.moving |= {it.name for it in own if not it.running and cloud.services[service.name].strategy.moves}


class Hosts:
    """Stands for the `Site`. An action takes effect even if the run dies meanwhile, as on a real host.

    A version is (releases since 2025.1, patch level).
    """

    fleet, observer = None, staticmethod(silent)

    def __init__(self, topology, monkeypatch):
        self.topology, self.cloud = topology, topology.cloud
        self.controllers = [host.name for host in self.cloud.having("control")]
        self.suite, self.kill_at, self.log, self.checkpoint, self.marks = (2, 0), math.inf, [], "", []
        self.installed = {(host, each.name): (0, 0) for each in topology.every for host in each.members}
        self.running = {
            (host, unit): (0, 0)
            for (_, host), units in topology.units.items()
            for unit in units
            if unit not in topology.moving or host == self.controllers[0]
        }
        self.schemas, self.edited, self.unpacked, self.bans, self.forced_down = {}, set(), set(), set(), set()
        self.unapplied, self.broken = set(), set()
        self._patch(monkeypatch)

    def upgrade(self, kill_at=math.inf, without=()):
        """`kill_at`: a number of actions, or an entry of the log. Returns None if it was killed."""
        self.kill_at, self.cloud = kill_at, self.topology.cloud
        if without:
            self.cloud = replace(self.cloud, away=frozenset(without))
        with contextlib.suppress(KilledError):
            return run.Upgrader(self).upgrade(None, rolling.Tolerance(), lambda runner: self.acted("apply"))[0]

    def assert_upgraded(self):
        names = [each.name for each in chosen(self.cloud, self.topology.every)]
        assert {it for (_, name), it in self.installed.items() if name in names} == {self.suite}
        assert [*self.edited, *self.bans, *self.marks, *self.down()] == []
        assert not any(json.loads(self.checkpoint)["sections"].values())

    def acted(self, *what):
        self.log.append(what)
        if self.kill_at in (len(self.log), what):
            raise KilledError

    def down(self, members=None):
        anywhere = {unit for _, unit in self.running} & self.topology.moving
        units = (
            (host, unit) for name, host in members or self.topology.units for unit in self.topology.units[name, host]
        )
        return [each for each in units if each not in self.running and each[1] not in anywhere]

    def stages(self):
        return stages_without(self.topology.stages, self.cloud.away) if self.cloud.away else self.topology.stages

    def note(self, *_):
        pass

    def call(self, project, host, request, timeout):
        assert host not in self.cloud.away
        if request["op"] == "upgrade":
            own = {unit for unit, name in self.topology.project.items() if name == project}
            assert not any((host, unit) in self.running for unit in own)
            assert host not in self.controllers or {(host, it) for it in own & self.topology.pacemaker} <= self.bans
            self.edited.add(host)
            self.unpacked.add(host)
            self.acted("unpack", project, host)
            self.unpacked.remove(host)
            self.installed[host, project] = self.suite
            self.acted("install", project, host)
        elif project != "look":
            self.edited.discard(host)
            self.acted("write", project, host)

    def run(self, host, command):
        assert host not in self.cloud.away
        match command.argv:
            case ("systemctl", *words):
                return "active" if (host, words[-1]) in self.running else "inactive"
            case ("mariadb",):
                own = cells.compute_hosts(self.cloud)[self.cloud.host(host).cell]
                return "\n".join(["host", *({each.name for each in own} - self.forced_down)])
            case ("sh", _, script, _):
                self.marks = [] if script.startswith("rm ") else self.marks
                return "\n".join(self.marks)
        own, text = command.argv
        if "sync" in text:
            self.schemas[own.service, self.cloud.host(host).cell] = self.installed[host, own.service][0]
            self.acted("schema", own.service, host)
        else:
            assert own.conf is None or own.service != "nova" or not self.cloud.cells, "the cells are behind the proxy"
            live = {
                it[0] for (on, name), it in self.installed.items() if name == own.service and on not in self.forced_down
            }
            assert "check" in text or len(live) == 1, "online migrations with mixed releases"
            self.acted("check" if "check" in text else text.split()[-1], own.service)
        return ""

    def stream(self, stage, host, command, timeout, **_):
        if command[0] == "sh":
            assert command[3] == "try-restart" or self.topology.pacemaker.isdisjoint(command[4:])
            self._act(host, command[3], command[4:])
        else:
            self._act(host, command[5], [f"{name}.service" for name in command[8:]])

    def _act(self, host, action, units):
        assert host not in self.cloud.away
        own = {(host, unit) for unit in units}
        assert action not in ("start", "stop") or self.topology.pacemaker.isdisjoint(units)
        self.bans = self.bans | own if action == "ban" else self.bans - own if action == "clear" else self.bans
        for unit in units:
            if action in ("stop", "ban"):
                self.running.pop((host, unit), None)
            elif (host, unit) in self.running or (unit not in self.topology.moving and action != "try-restart"):
                self._start(host, unit)
            peers = [each.name for each in cells.controllers(self.cloud, self.cloud.host(host).cell)]
            if not any((each, unit) in self.running for each in peers):
                if unit in self.topology.moving:
                    self._start(next(each for each in reversed(peers) if (each, unit) not in self.bans), unit)
                else:
                    assert host not in peers or len(peers) == 1, f"no {unit} is left"
        self.acted(action.removeprefix("try-"), host, *sorted(units))

    def _start(self, host, unit):
        project = self.topology.project[unit]
        self.running[host, unit] = release, _ = self.installed[host, project]
        assert host not in self.edited, "it would read the package's configuration"
        cell = self.cloud.host(host).cell if project == "nova" else None
        used = (None, *self.cloud.cells) if project == "nova" and not cell else (cell,)
        assert all(self.schemas.get((project, each), 0) >= release for each in used)
        if unit in ("nova-api.service", "nova-compute.service") and unit not in self.topology.moving:
            assert all(it[0] >= release for (_, name), it in self.running.items() if name == "nova-conductor.service")

    def _await_health(self, driver, part):
        failing = any(self.running.get((part.host, unit)) == self.suite for unit in self.broken)
        if failing or self.down([(driver.stage.name, part.host)]):
            raise WaitError(f"{driver.stage.name} on {part.host} is unhealthy", code="DEPLOY-UNHEALTHY")

    def _ask(self, fleet, host, _, verb, package, *more):
        name = package.partition("-")[0]
        old, new = version(name, self.installed[host, name]), version(name, self.suite)
        update = {"name": f"python3-{name}", "installed": old, "version": new, "security": False}
        return None if host in self.unpacked else [update] * (old != new)

    def _look(self, *_):
        found = {host.name: SimpleNamespace(versions={}) for host in self.cloud.hosts}
        for (host, name), each in self.installed.items():
            found[host].versions[f"{name}-common"] = version(name, each)
        return found

    def _require_applied(self, site, stages):
        assert self.unapplied.isdisjoint(part.host for part in stages[0].parts)

    def _store(self, script, *words, stdin=""):
        if stdin:
            self.checkpoint = stdin
            self.acted("checkpoint")
        return {"a host": self.checkpoint}

    def _patch(self, monkeypatch):
        def judge(step, scope, hosts, baseline, emit, outage):
            assert {str(each) for each in self.down()} <= {*baseline}, f"the guard would stop after {step}"

        guard = SimpleNamespace(judge=judge, problems=lambda *_: [SimpleNamespace(key=str(it)) for it in self.down()])
        probes = SimpleNamespace(failing=list, new_errors=list, counts=dict)
        for target, name, value in (
            (rolling, "Guard", lambda *_: guard),
            (rolling, "probing", lambda *_: contextlib.nullcontext(probes)),
            (Checkpoint, "_on_hosts", self._store),
            (StageDriver, "act", lambda _, part, units: self._act(part.host, *{*units.values()}, units)),
            (StageDriver, "await_health", lambda driver, part: self._await_health(driver, part)),
            (StageDriver, "run_step", lambda *_, **__: True),
            (StageDriver, "objection", lambda *_: None),
            (preconditions, "_unhealthy", dict),
            (preconditions, "on_each", lambda parts, work: [*map(work, parts)]),
            (database, "manage", lambda _, own, text: SimpleNamespace(argv=(own, text))),
            (phases, "desired_state", lambda _: {it.name: SimpleNamespace(data=list) for it in self.cloud.hosts}),
            (phases, "drivers", lambda stages, *rest: {each.name: StageDriver(each, *rest) for each in stages}),
            (run, "projects", lambda *both: projects(*both) if self.cloud.away else self.topology.every),
            (phases, "related", lambda _, host: self.topology.related[host]),
            (phases, "gather", lambda *_: None),
            (survey, "gather", self._look),
            (survey, "ask", self._ask),
            (survey, "require_applied", self._require_applied),
            (run, "parallel", lambda work, items: [*map(work, items)]),
            *((it, "run_parallel", lambda works: {key: do() for key, do in works.items()}) for it in (runner, survey)),
        ):
            monkeypatch.setattr(target, name, value)


def version(project, own):
    return f"2:{MAJORS_2025_1.get(project, 0) + own[0]}.0.{own[1]}-1"
