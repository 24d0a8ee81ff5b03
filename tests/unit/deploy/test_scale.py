"""Large clouds: work grows linearly, sessions are bounded, and a new compute host disturbs no other."""

from __future__ import annotations

import json
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Address
from pathlib import Path
from statistics import median_high
from types import FrameType
from typing import Any

import pytest
from sized_cloud import sized

from fournines.cli.clouds import load
from fournines.deploy import connectivity, driver, rollout, transport
from fournines.deploy.gather import Change, desired_state, first_requests
from fournines.deploy.rolling import preconditions
from fournines.deploy.rolling.runner import Runner
from fournines.deploy.stages import stages
from fournines.events import silent
from fournines.hosts import fleet
from fournines.model.cloud import Cloud
from fournines.model.resources import File, Unit
from fournines.model.steps import Command, HostPart, Stage
from fournines.state import State, Vault


@pytest.fixture(scope="module")
def vault(tmp_path_factory: pytest.TempPathFactory) -> Vault:
    return Vault(tmp_path_factory.mktemp("vault"))


def lines_run(cloud: Cloud, vault: Vault) -> Counter[str]:
    """Function of ours -> the lines that it executes for the desired state."""
    count: Counter[Any] = Counter()

    def line(frame: FrameType, *_: object) -> Any:
        count[frame.f_code] += 1
        return line

    before = sys.gettrace()
    sys.settrace(lambda frame, *_: line if frame.f_globals.get("__name__", "").startswith("fournines") else None)
    try:
        desired_state(stages(cloud, vault))
    finally:
        sys.settrace(before)
    return Counter({f"{code.co_filename}:{code.co_firstlineno} {code.co_name}": n for code, n in count.items()})


@pytest.mark.parametrize("ovn", [False, True])
def test_no_function_grows_faster_than_the_cloud(ovn: bool, vault: Vault, tmp_path: Path) -> None:
    clouds = [sized(tmp_path, racks=3, compute=4 * times, storage=times, ovn=ovn) for times in (3, 6)]
    stages(replace(clouds[1]), vault)  # Creates the secrets, and fills the caches of the process.
    small, large = (lines_run(cloud, vault) for cloud in clouds)
    assert {name: (small[name], n) for name, n in large.items() if n > 2.2 * small[name] + 200} == {}


def test_a_compute_hosts_first_request_does_not_grow_with_the_cloud(vault: Vault, tmp_path: Path) -> None:
    sizes: list[int] = []
    for compute in (8, 40):
        every = stages(sized(tmp_path, racks=3, compute=compute, storage=1), vault)
        sizes.append(median_high(len(json.dumps(each)) for each in first_requests(every)))
    assert sizes[1] < 1.02 * sizes[0]


@pytest.mark.parametrize("ovn", [False, True])
@pytest.mark.parametrize("grown", [{"compute": 3}, {"racks": 4}], ids=["in each rack", "in a new rack"])
def test_new_compute_hosts_restart_nothing(grown: dict[str, int], ovn: bool, vault: Vault, tmp_path: Path) -> None:
    """A new rack's subnet is declared beforehand: it is part of Ceph's configuration."""
    make = partial(sized, tmp_path, racks=3, compute=2, storage=1, storage_racks=3, subnets=4, ovn=ovn)
    before, after = (desired_state(stages(cloud, vault)) for cloud in (make(), make(**grown)))
    reloaded: set[str] = set()
    for host, old in before.items():
        changed = {*old.resources} ^ {*after[host].resources}
        assert not [each for each in changed if isinstance(each, Unit)]
        paths = {each.path for each in changed if isinstance(each, File)}
        units = [each for each in old.resources if isinstance(each, Unit)]
        assert not [(host, unit.name, paths & {*unit.reads}) for unit in units if paths & {*unit.reads}]
        reloaded |= {unit.name for unit in units if paths & {*unit.reload_reads}}
    assert reloaded == {"fournines-firewall.service", "instance-ha.service"}


@pytest.mark.parametrize("name", ["lab", "ovn", "cells"])
def test_a_labs_last_compute_host_restarts_nothing(name: str, vault: Vault) -> None:
    cloud = load(name)
    last = cloud.having("compute")[-1]
    addresses = {network: IPv4Address(int(address) + 9) for network, address in last.addresses.items()}
    new = replace(last, name="new", index=len(cloud.hosts) + 1, addresses=addresses)
    services = {
        key: replace(each, hosts=(*each.hosts, new)) if last in each.hosts else each
        for key, each in cloud.services.items()
    }
    after = desired_state(stages(replace(cloud, hosts=(*cloud.hosts, new), services=services), vault))
    for host, old in desired_state(stages(cloud, vault)).items():
        paths = {each.path for each in {*old.resources} - {*after[host].resources} if isinstance(each, File)}
        assert not [(host, each.name) for each in old.resources if isinstance(each, Unit) and paths & {*each.reads}]


def test_each_host_tests_few_peers_and_all_are_tested(tmp_path: Path) -> None:
    cloud = sized(tmp_path, racks=6, compute=12, storage=1)
    tested: set[str] = set()
    paths: set[tuple[str | None, str | None]] = set()
    for step in connectivity.steps(cloud):
        entries = [entry for name, entry in json.loads(step.run.stdin).items() if name.startswith("management")]
        peers = [peer for entry in entries for peer in entry["peers"]]
        assert len(peers) <= 20
        assert step.host not in peers
        tested.update(peers)
        paths.update((cloud.host(step.host).rack, cloud.host(peer).rack) for peer in peers)
    assert tested == {host.name for host in cloud.hosts}
    assert len(paths) == 6 * 6


def test_concurrent_stages_share_the_sessions(monkeypatch: pytest.MonkeyPatch) -> None:
    inside: list[None] = []
    seen: list[int] = []
    together = threading.Barrier(3)

    def session(*_: object) -> None:
        inside.append(None)
        seen.append(len(inside))
        together.wait(60)
        inside.pop()

    monkeypatch.setattr(transport, "_sessions", threading.BoundedSemaphore(3))
    monkeypatch.setattr(transport, "_call", session)
    stage = {f"g{number}": partial(transport.call, None, {}, timeout=1) for number in range(12)}
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(transport.run_parallel, [stage] * 4))
    assert (len(seen), max(seen)) == (48, 3)


def test_controllers_get_the_persistent_connections(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    monkeypatch.setattr(fleet, "MAX_MASTERS", 3)
    monkeypatch.setattr("fournines.hosts.ssh._SOCKET_LENGTH", 1000)
    cloud = load("racks")
    hosts = fleet.fleet(replace(cloud, hosts=cloud.hosts[::-1]), State("racks"))
    assert {name for name, host in hosts.items() if "ControlMaster=auto" in host.argv(["true"])} == {
        "ctl1",
        "ctl2",
        "ctl3",
    }


def test_a_rolling_restart_checks_a_bounded_number_of_members(monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[tuple[str, str]] = []

    def agent(host: str, request: dict[str, Any], **_: object) -> dict[str, Any]:
        calls.append((request["op"], host))
        return {"ok": True, "failed": [], "did": {"a": "restart"}}

    monkeypatch.setattr(driver, "call", agent)
    monkeypatch.setattr(preconditions, "GATE_MEMBERS", 4)
    names = [f"g{number}" for number in range(40)]
    parts = tuple(HostPart(host=name, resources=(), health=Command(awaits="", argv=())) for name in names)
    changes = [Change(name, "a", "unit", "a", "restart", "") for name in names]
    members = driver.StageDriver(Stage(name="a", after=(), parts=parts), {name: name for name in names}, silent)
    rollout.Rollout(members, changes, Runner("apply", silent)).run()
    assert [host for op, host in calls if op == "units"] == names
    assert {host for _, host in calls[: calls.index(("units", "g0"))]} == {*names}
    assert len(calls) <= 9 * len(names)
