"""Upgrades of simulated clouds on the real runner: their order, and a kill after each action in turn."""

import functools
from dataclasses import replace
from pathlib import Path

import pytest
from edited_cloud import edited
from simulated_upgrade import Hosts, Topology

from fournines.deploy.driver import StageDriver
from fournines.deploy.rolling.checkpoint import PATH
from fournines.deploy.rolling.phase import Phase
from fournines.deploy.stages import stages
from fournines.errors import NinesError
from fournines.ops.rolling import runner_for
from fournines.ops.secrets import run as secrets
from fournines.ops.update.onhost import package_updates
from fournines.state import Vault

CLOUDS = Path(__file__).parents[3] / "clouds"
SERVICES = ["placement", "cinder", "nova"]
TOPOLOGIES = {
    "default": ("lab",),
    "cells": ("cells",),
    "pair": ("pair",),
    "active-backup": ("lab", "services.cinder={strategy: active-backup}", "services.nova={strategy: active-backup}"),
}


@pytest.fixture(scope="module")
def topology(tmp_path_factory):
    source = edited(f"site.openstack={{suite: forky, services: {SERVICES}}}", file=CLOUDS / "metal-example.yaml")
    vault = Vault(tmp_path_factory.mktemp("vault"))

    @functools.cache
    def build(name):
        file, *changes = TOPOLOGIES[name]
        cloud = replace(edited(*changes, file=CLOUDS / f"{file}.yaml"), package_source=source.package_source)
        return Topology(cloud, stages(cloud, vault))

    return build


@pytest.fixture
def cloud(topology, monkeypatch):
    return lambda name="default": Hosts(topology(name), monkeypatch)


def installations(hosts, project):
    return [each[2] for each in hosts.log if each[:2] == ("install", project)]


def refusal(hosts, **how):
    with pytest.raises(NinesError) as caught:
        hosts.upgrade(**how)
    return caught.value


def assert_finished(hosts):
    """Every daemon of a changed host restarts after the last installation, and the migrations come after that."""
    hosts.assert_upgraded()
    last = {each[0]: index for index, each in enumerate(hosts.log)}
    restarted = {(it[1], unit) for it in hosts.log[last["install"] :] if it[0] == "restart" for unit in it[2:]}
    assert restarted == {(host, unit) for host, unit in hosts.running if (host, "nova") in hosts.installed}
    migrations = {*(("online_data_migrations", it) for it in SERVICES), *((it, "nova") for it in hosts.cloud.cells)}
    assert migrations <= {*hosts.log[last["restart"] : last["apply"]]}


@pytest.mark.parametrize("name", TOPOLOGIES)
def test_a_repeated_upgrade_finishes_from_any_point(cloud, name):
    whole = cloud(name)
    assert whole.upgrade() == SERVICES
    assert len(whole.log) > 50
    for actions in range(1, len(whole.log)):
        hosts = cloud(name)
        assert hosts.upgrade(kill_at=actions) is None
        assert hosts.upgrade() == SERVICES
        assert_finished(hosts)
        assert installations(hosts, "nova") == installations(whole, "nova")
    assert hosts.upgrade() == []


def test_cells_go_before_the_api_and_compute_hosts_last(cloud):
    (hosts := cloud("cells")).upgrade()
    assert installations(hosts, "nova") == ["k1", "k2", "k3", "c1", "g1", "g2", "g3", "g4"]
    assert [each[2] for each in hosts.log if each[:2] == ("schema", "nova")] == ["k1", "c1"]
    assert hosts.log.index(("cell2", "nova")) < hosts.log.index(("unpack", "placement", "c1"))


def test_an_upgrade_that_left_marks_instead_of_a_checkpoint_resumes(cloud):
    (whole := cloud()).upgrade()
    ends = {name: whole.log.index(("write", name, installations(whole, name)[-1])) + 1 for name in SERVICES}
    for index in range(whole.log.index(("checkpoint",)), len(whole.log)):
        if whole.log[index][0] not in ("checkpoint", "restart"):
            (hosts := cloud()).upgrade(kill_at=index + 1)
            hosts.checkpoint = ""
            hosts.marks = ["restart", *SERVICES, *(f"{name}.installed" for name in SERVICES if index > ends[name])]
            assert hosts.upgrade() == SERVICES
            assert_finished(hosts)


def test_too_long_a_jump_is_refused_before_any_change(cloud):
    (hosts := cloud()).suite = (3, 0)
    assert "from 2025.1 to 2026.2; upstream supports only 2025.2 or 2026.1" in refusal(hosts).message
    assert hosts.log == []


@pytest.mark.parametrize("point", [("unpack", "cinder", "c2"), ("install", "nova", "c1"), ("apply",)])
def test_updates_that_appear_in_the_suite_meanwhile_reach_all_hosts(cloud, point):
    (hosts := cloud()).upgrade(kill_at=point)
    hosts.suite = (2, 1)
    assert hosts.upgrade() == SERVICES
    assert_finished(hosts)


def test_one_upgrade_never_reaches_a_second_release(cloud):
    (hosts := cloud()).suite = (1, 0)
    hosts.upgrade(kill_at=("install", "nova", "c2"))
    hosts.suite = (2, 0)
    assert refusal(hosts).code == "UPGRADE-UNSUPPORTED-RELEASE"
    hosts.suite = (1, 0)
    hosts.upgrade(kill_at=("apply",))
    hosts.suite = (2, 0)
    assert hosts.upgrade() == SERVICES
    assert hosts.installed["c1", "nova"] == (1, 0)


@pytest.mark.parametrize(("name", "dead"), [("default", "g1"), ("cells", "g3")])
def test_a_skipped_host_must_be_forced_down_and_follows_later_without_an_apply(cloud, name, dead):
    hosts = cloud(name)
    assert refusal(hosts, without=[dead]).code == "UPGRADE-HOST-NOT-DOWN"
    assert hosts.log == []
    hosts.forced_down = hosts.unapplied = {dead}
    assert hosts.upgrade(without=[dead]) == SERVICES
    hosts.log.clear()
    assert hosts.upgrade() == ["nova"]
    assert {each[1] for each in hosts.log if each[0] in ("stop", "restart")} == {dead}
    hosts.assert_upgraded()


@pytest.mark.parametrize(("host", "skippable"), [("g2", True), ("c2", False)])
def test_a_host_whose_plan_is_unknown_stops_a_new_upgrade(cloud, host, skippable):
    (hosts := cloud()).unpacked = {host}
    assert (f"--without {host}" in refusal(hosts).remedy) == skippable
    assert hosts.log == []


def test_a_pair_keeps_its_last_old_host_if_the_new_release_does_not_serve(cloud):
    (hosts := cloud("pair")).broken = {"cinder-api.service"}
    assert refusal(hosts).code == "DEPLOY-UNHEALTHY"
    assert (installations(hosts, "cinder"), hosts.bans) == (["c1"], set())


def test_status_finds_an_unfinished_upgrade_in_the_checkpoint(cloud, tmp_path, monkeypatch):
    monkeypatch.setattr(package_updates, "ROOT", str(tmp_path))
    hosts, file = cloud(), tmp_path / PATH[1:]
    file.parent.mkdir(parents=True)
    for point, expected in ((("apply",), sorted(SERVICES)), (None, [])):
        hosts.upgrade(kill_at=point)
        file.write_text(hosts.checkpoint)
        assert package_updates.upgrading() == expected


def test_no_heat_engine_stops_before_its_stacks_were_awaited(monkeypatch, tmp_path):
    heat = edited("services.heat={}", file=CLOUDS / "lab.yaml")
    source = edited(
        "site.openstack={suite: forky, services: [heat]}", "services.heat={}", file=CLOUDS / "metal-example.yaml"
    )
    heat = replace(heat, package_source=source.package_source)
    hosts = Hosts(Topology(heat, stages(heat, Vault(tmp_path))), monkeypatch)
    monkeypatch.setattr(StageDriver, "run_step", lambda _, step, **__: hosts.acted("step", step.name))
    assert hosts.upgrade() == ["heat"]
    for host in ("c2", "c3"):
        earlier = hosts.log[: hosts.log.index(("stop", host, "heat-engine.service"))]
        assert ("step", f"finish the stack operations of {host}") in earlier


def test_a_new_rotation_ignores_the_checkpoint_of_a_finished_one(cloud, monkeypatch, tmp_path):
    hosts = cloud("active-backup")
    hosts.vault = Vault(tmp_path)
    runner_for(hosts, "secrets").run(Phase(name="restart", hosts=["c1"], work=lambda host: None))
    assert runner_for(hosts, "secrets").unfinished
    monkeypatch.setattr(secrets, "require_applied", lambda *_: None)
    secrets.Rotator(hosts, None, None, None)._begun(())
    assert not runner_for(hosts, "secrets").unfinished
