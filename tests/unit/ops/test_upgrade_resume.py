"""An upgrade of simulated hosts is killed after each of its actions in turn, and repeated."""

import contextlib
import itertools
from types import SimpleNamespace

import pytest
from test_upgrade import every  # noqa: F401 - a fixture

from fournines.events import silent
from fournines.ops.upgrade import run
from fournines.ops.upgrade.projects import chosen


class KilledError(Exception):
    pass


class Hosts:
    """Stands for the `Site`. An action takes effect even if the run dies meanwhile, as on a real host."""

    fleet, observer = None, staticmethod(silent)

    def __init__(self, cloud, projects, actions):
        self.cloud, self.actions = cloud, actions
        self.old = {(host, *each.packages(host)) for each in chosen(cloud, projects) for host in each.members}
        self.marks, self.edited, self.stopped, self.log = set(), set(), set(), []

    def acted(self, *what):
        self.log.append(what)
        self.actions -= 1
        if self.actions < 0:
            raise KilledError

    def call(self, stage, host, request, timeout):
        if request["op"] == "upgrade":
            self.old.remove((host, *request["packages"]))
            self.edited.add(host)
        else:
            self.edited.discard(host)
        self.acted(request["op"], stage, host)


class Simulated(run.Upgrader):
    def _pending(self, project, host, verb):
        return ["a package"] * ((host, *project.packages(host)) in self.site.old)

    def _marks(self, host):
        return [name for on, name in self.site.marks if on == host]

    def _mark(self, host, name):
        self.site.marks.add((host, name))
        self.site.acted("mark")

    def _shell(self, host, script, *names):
        self.site.marks -= {(host, name) for name in names}

    def _left_stopped(self, project, host):
        return any((host, unit) in self.site.stopped for each in project.members[host] for unit in each.units)

    def _manage(self, project, what, command):
        self.site.acted(what, project.name)
        return ""

    def _systemctl(self, stage, host, action, units):
        named = {(host, unit) for unit in units}
        assert action == "stop" or host not in self.site.edited, "a daemon would read the package's configuration"
        self.site.stopped = self.site.stopped | named if action == "stop" else self.site.stopped - named
        self.site.acted(action, stage, host)

    def _run(self, host, members, action):
        for member in members:
            self._systemctl(member.stage.name, host, action, member.units)


@pytest.fixture(autouse=True)
def _no_hosts(monkeypatch, every):  # noqa: F811
    def guarded(site, *_):
        def judge(step):
            if step.startswith("nova"):
                assert site.stopped == set(), "the guard would wait for a stopped daemon"

        return contextlib.nullcontext(SimpleNamespace(judge=judge, probes=SimpleNamespace(counts=dict)))

    monkeypatch.setattr(run, "guarded", guarded)
    monkeypatch.setattr(run, "desired_state", lambda _: {it.name: SimpleNamespace(data=list) for it in every[0].hosts})
    monkeypatch.setattr(run, "parallel", lambda work, items: [*map(work, items)])
    monkeypatch.setattr(run, "run_parallel", lambda works: {host: work() for host, work in works.items()})
    for name in ("require_applied", "look", "restart_moved"):
        monkeypatch.setattr(run, name, lambda *_: None)


def test_a_repeated_upgrade_finishes_from_any_point(every):  # noqa: F811
    cloud, projects = every
    for actions in itertools.count():
        hosts = Hosts(cloud, projects, actions)
        upgrader = Simulated(hosts, (), projects)
        with contextlib.suppress(KilledError):
            upgrader.upgrade(None, 0, dict)
            break
        hosts.actions = float("inf")
        assert upgrader.upgrade(None, 0, dict)[0] == ["placement", "cinder", "nova"]
        assert hosts.old == hosts.marks == hosts.edited == hosts.stopped == set()
        installed = max(index for index, each in enumerate(hosts.log) if each[0] == "upgrade")
        assert {("restart", "nova", "ctl1"), ("online migrations", "nova")} <= {*hosts.log[installed:]}
    assert actions > 50
