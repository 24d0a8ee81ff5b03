"""An update under the real runner, with hosts and drains that only record what is done to them."""

import contextlib
from types import SimpleNamespace

import pytest

from fournines.cli.clouds import load
from fournines.deploy.rolling.runner import Runner
from fournines.errors import NinesError
from fournines.events import silent
from fournines.model.resources import Unit
from fournines.model.steps import HostPart, Stage
from fournines.ops.maintain.compute import UnmovedError
from fournines.ops.update import host, pending, run
from fournines.ops.update.order import Room


class World:
    """The cloud `cells`: a sole controller, and four compute hosts. It also stands in for the `Site`."""

    observer = staticmethod(silent)

    def __init__(self, monkeypatch, folder):
        self.cloud, self.folder = load("cells"), folder
        self.fleet = {each.name: None for each in self.cloud.hosts}
        self.outdated, self.phases, self.marked, self.log = {*self.fleet}, {}, set(), []
        self.reboot, self.immovable, self.running, self.refused = True, {}, {}, set()
        self.postponed = set()
        self.failures = {}
        runner, probes = Runner("update", silent), SimpleNamespace(counts=dict)
        for name, fake in {
            "runner_for": lambda *_: runner,
            "guarded": lambda *_: contextlib.nullcontext((runner, probes)),
            "require_applied": lambda *_: None,
            "require_drainable": self.require_drainable,
            "in_maintenance": lambda *_: dict.fromkeys(self.marked),
            "enter": self.enter,
            "enter_evicting": self.evict,
            "leave": lambda _, name: self.marked.remove(name),
            "rooms": lambda _: {name: Room("", {}, {}) for name in self.fleet},
            "compute": SimpleNamespace(
                SERVICE="nova-compute",
                UnmovedError=UnmovedError,
                disable=lambda _, name: self.marked.add(name),
                immovable=lambda _, name: self.immovable.get(name),
                running_guests=lambda _, name: self.running.get(name),
            ),
        }.items():
            monkeypatch.setattr(run, name, fake)
        for module in (host, pending):
            monkeypatch.setattr(module, "ask", self.ask)

    def update(self, *hosts, **limits):
        return run.update(self, self, hosts, run.Limits(**limits), lambda runner: None)

    def ask(self, fleet, name, verb, phase="", timeout=0):
        if verb == "prepare":
            self.phases.setdefault(name, "prepared")
        elif verb == "postpone":
            self.postponed.add(name)
        elif phase == "done":
            del self.phases[name]
        elif phase:
            self.phases[name] = phase
        reboot = (self.reboot and name in self.phases) or name in self.postponed
        state = {"reboot": reboot, "phase": self.phases.get(name, "")}
        package = {"name": "libc6", "installed": "1-1", "version": "1-2", "security": True}
        if verb == "list":
            return {**state, "suites": {}, "packages": [package] * (name in self.outdated)}
        return {**state, "units": ["a.service"], "boot": ""}

    def require_drainable(self, site, name, *_, **__):
        if name in self.refused:
            raise NinesError("refused")

    def enter(self, site, name, batch, outage):
        self.require_drainable(site, name)
        assert self.marked <= {name, *batch}
        self.marked.add(name)
        self.log.append(f"drain {name}{' with an outage' * outage}")
        if name in self.failures:
            raise self.failures[name]
        return SimpleNamespace(left=(), running=())

    def evict(self, site, name, batch, outage):
        self.running.pop(name)
        return self.enter(site, name, batch, outage)

    def stages(self):
        parts = (HostPart(host=name, resources=(Unit(name="a.service"),), health=None) for name in self.fleet)
        return (Stage(name="a", after=(), parts=tuple(parts)),)

    def call(self, stage, name, *_):
        self.outdated.discard(name)

    def shut_down(self, name, how):
        self.postponed.discard(name)
        self.log.append(f"{how} {name}")

    def stream(self, stage, name, *_, **__):
        self.log.append(f"restart {name}")

    look = note = wait = wait_healthy = lambda *_: None


@pytest.fixture
def world(monkeypatch, tmp_path):
    return World(monkeypatch, tmp_path)


def test_guests_that_cannot_leave_hold_up_only_their_hosts_reboots(world):
    world.immovable = {"g2": ["a GPU"]}
    world.running = {"g2": ["a GPU"], "g3": ["just started"]}
    result = world.update("g1", "g2", "g3", "g4", batch=3)
    assert result.skipped == {"g2": ("a GPU",), "g3": ("just started",)}
    restarts = sorted(each for each in world.log if not each.startswith("drain"))
    assert restarts == ["reboot g1", "reboot g4", "restart g2", "restart g3"]
    assert not world.outdated & {"g1", "g2", "g3", "g4"}
    assert (world.marked, world.phases) == (set(), {})


def test_a_postponed_reboot_is_due_until_the_guest_is_evicted(world):
    world.immovable = {"g2": ["rescued"]}
    world.running = {"g2": ["rescued"]}
    world.update("g2")
    world.log.clear()
    assert world.update("g2").skipped == {"g2": ("rescued",)}
    assert world.log == []
    assert world.update("g2", evict=True).skipped == {}
    assert world.log == ["drain g2", "reboot g2"]


def test_a_failed_migration_stops_the_update_only_if_it_harmed_a_guest(world):
    world.failures = {"g1": UnmovedError("no valid host"), "g3": NinesError("in ERROR")}
    assert world.update("g1", "g2").skipped == {"g1": ("no valid host",)}
    assert world.log == ["drain g1", "restart g1", "drain g2", "reboot g2"]
    assert world.marked == set()
    with pytest.raises(NinesError, match="in ERROR"):
        world.update("g3", "g4")


def test_they_do_not_hold_up_a_restart_of_daemons(world):
    world.reboot, world.immovable, world.running = False, {"g1": ["a GPU"]}, {"g1": ["a GPU"]}
    assert world.update("g1").skipped == {}
    assert world.log == ["drain g1", "restart g1"]


def test_a_refused_batch_is_not_disabled_and_blocks_no_later_run(world):
    world.refused = {"g3"}
    with pytest.raises(NinesError, match="refused"):
        world.update("g1", "g2", "g3", batch=2)
    assert world.marked == set()
    assert [each.host for each in world.update("n1").updated] == ["n1"]
    assert world.phases == {}


def test_a_sole_controller_needs_its_outage_confirmed(world):
    with pytest.raises(NinesError, match=r"while it reboots, the APIs of keystone, .* are down") as caught:
        world.update("c1")
    assert caught.value.remedy.endswith("--allow-outage c1")
    assert (world.log, world.phases) == ([], {})
    world.update("c1", outage=["c1"])
    assert world.log == ["drain c1 with an outage", "reboot c1"]


def test_an_update_that_an_earlier_release_left_unfinished_goes_first(world):
    world.phases, world.marked = {"g2": "upgraded"}, {"g2"}
    (world.folder / "update.json").write_text('["g2"]')
    world.update("n1")
    assert world.log == ["reboot g2", "drain n1", "reboot n1"]
    assert (world.marked, [*world.folder.iterdir()]) == (set(), [])


def test_a_host_whose_marks_were_unreadable_during_its_reboot_returns_to_service(world, monkeypatch):
    world.phases, world.marked = {"g2": "restarted"}, {"g2"}
    monkeypatch.setattr(run, "in_maintenance", lambda *_: {})
    world.update("g2")
    assert (world.marked, world.phases) == (set(), {})
