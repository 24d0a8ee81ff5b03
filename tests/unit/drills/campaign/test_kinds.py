"""Kinds of faults and their targets, derived from the example clouds."""

from __future__ import annotations

from functools import cache
from pathlib import Path

import pytest

from fournines.drills.campaign.kinds import Kind, kinds
from fournines.drills.faults import Fault, catalogue, named
from fournines.drills.faults.kill import Kill
from fournines.drills.targets import LEADERS, NO_TARGET
from fournines.errors import DrillError
from fournines.model import Cloud, load
from fournines.services import catalogue as services

CLOUDS = Path(__file__).parents[4] / "clouds"


@cache
def cloud(name: str) -> Cloud:
    return load(CLOUDS / f"{name}.yaml", services())


def without(full: Cloud, *gone: str) -> Cloud:
    """The cloud without these services, and without hosts that then have no service."""
    from dataclasses import replace

    left = {name: placed for name, placed in full.services.items() if name not in gone}
    there = {host.name for placed in left.values() for host in placed.hosts}
    return replace(full, services=left, hosts=tuple(host for host in full.hosts if host.name in there))


def always(fault: Fault, target: str) -> None:
    return


def found(full: Cloud) -> dict[str, Kind]:
    return {kind.fault: kind for kind in kinds(full, catalogue().values(), always)[0]}


def test_all_targets_of_a_kind_have_the_same_class() -> None:
    for kind in kinds(cloud("lab"), catalogue().values(), always)[0]:
        assert {named(kind.fault).aimed(target).letter for target in (*kind.words, *kind.pool)} == {kind.letter}


def test_only_the_requested_classes_are_considered() -> None:
    def refuses(fault: Fault, target: str) -> None:
        if fault.name in ("ovs-kill", "power-loss"):
            raise DrillError("not here")

    possible, skipped = kinds(cloud("lab"), catalogue().values(), refuses, ["O", "S"])
    every = kinds(cloud("lab"), catalogue().values(), refuses)[0]
    assert possible == [kind for kind in every if kind.letter in "OS"]
    assert {"osd-kill", "freeze"} <= {kind.fault for kind in possible}
    assert [each.fault for each in skipped] == ["ovs-kill"]


@pytest.mark.parametrize("name", sorted(path.stem for path in CLOUDS.glob("*.yaml") if path.stem != "large"))
def test_every_fault_is_either_drilled_or_skipped_with_a_reason(name: str) -> None:
    full = cloud(name)
    possible, skipped = kinds(full, catalogue().values(), always)
    assert {each.fault for each in possible} | {each.fault for each in skipped} == {*catalogue()}
    assert not {each.fault for each in possible} & {each.fault for each in skipped}
    assert all(each.why for each in skipped)
    names = {host.name for host in full.hosts}
    whole_cells = {f"{cell}:all" for cell in full.cells}
    for kind in possible:
        assert kind.words or len(kind.pool) >= kind.count
        if named(kind.fault).choices(full):
            assert all(word.partition(":")[2] in {"primary", *names} for word in {*kind.words} - whole_cells)
            continue
        assert set(kind.words) <= ({"all"} if kind.fault == "site-blackout" else {*LEADERS, NO_TARGET})
        assert set(kind.pool) <= names
        if service := named(kind.fault).stops or named(kind.fault).service:
            assert set(kind.pool) <= {host.name for host in full.services[service].hosts}


def test_targets_in_the_lab() -> None:
    possible = found(cloud("lab"))
    assert possible["power-loss"] == Kind("power-loss", ("vip", "writer"), ("c1", "c2", "c3")), "class D is controllers"
    assert possible["standby"] == Kind("standby", ("vip", "writer"), ("c1", "c2", "c3")), "where Pacemaker runs"
    assert possible["storage-host-isolate"] == Kind("storage-host-isolate", ("mon-leader",), ("s1", "s2", "s3"))
    assert possible["two-storage-hosts"] == Kind("two-storage-hosts", (), ("s1", "s2", "s3"), 2)
    assert possible["dhcp-agent-kill"] == Kind("dhcp-agent-kill", ("router",), ("n1", "n2"))
    assert possible["ovs-kill"] == Kind("ovs-kill", ("router",)), "only the leader that the fault names"
    assert possible["null"] == Kind("null", (NO_TARGET,))


def test_daemon_faults_have_one_kind_for_each_class() -> None:
    possible = list(kinds(cloud("lab"), [named("kill")], always)[0])
    assert len(possible) > 4
    (writers,) = (kind for kind in possible if "mariadb:primary" in kind.words)
    assert writers == Kind("kill", ("mariadb:primary", "mariadb:c1", "mariadb:c2", "mariadb:c3"))
    assert sum("keystone:c2" in kind.words for kind in possible) == 1
    assert not any("cinder-volume:s1" in kind.words for kind in possible)


def test_a_cloud_without_storage_and_guests_skips_their_faults() -> None:
    full = cloud("lab")
    bare = without(full, *(name for name, placed in full.services.items() if "control" not in placed.hosts[-1].roles))
    assert {host.name for host in bare.hosts} == {"c1", "c2", "c3"}
    possible, skipped = kinds(bare, catalogue().values(), always)
    faults = list(dict.fromkeys(kind.fault for kind in possible))
    of_hosts = ["blackhole", "deaf", "host-isolate", "mute", "packet-loss", "partition", "power-loss"]
    of_hosts += ["bandwidth", "clock-step", "cpu-starvation", "dns-gone", "fence-device-dead", "memory-pressure"]
    of_hosts += ["blackout", "bond-link-loss", "controller-partition", "kernel-panic", "site-blackout"]
    of_daemons = ["bad-configuration", "certificate-expired", "disk-full", "freeze", "kill"]
    assert faults == sorted([*of_hosts, *of_daemons, "null", "standby", "controller-disks-loss", "data-loss"])
    why = {each.fault: each.why for each in skipped}
    assert why["osd-kill"].endswith("no ceph-osd")
    assert why["compute-isolate"].endswith("no compute-agent")
    assert "storage:2" in why["two-storage-hosts"]


def test_a_service_fault_targets_the_services_members() -> None:
    class BrokerKill(Kill):
        name = "broker-kill"
        letter = "E"
        stops = "rabbitmq"
        units = "rabbitmq-server.service"

    possible, _ = kinds(cloud("lab"), [BrokerKill()], always)
    assert possible == [Kind("broker-kill", ("vip", "writer"), ("c1", "c2", "c3"))]


def test_rejected_targets_are_reported_and_skipped() -> None:
    def check(fault: Fault, target: str) -> None:
        if fault.name == "power-loss" and target in ("c2", "vip", "writer"):
            raise DrillError("c2 has no BMC")
        if fault.name in ("two-storage-hosts", "osd-kill") and target in ("s1", "s2", "mon-leader"):
            raise DrillError("not these")
        if fault.name == "ovs-kill":
            raise DrillError("no leader found")

    possible, skipped = kinds(
        cloud("lab"), [named(n) for n in ("osd-kill", "ovs-kill", "power-loss", "two-storage-hosts")], check
    )
    assert possible == [Kind("osd-kill", (), ("s3",)), Kind("power-loss", (), ("c1", "c3"))]
    assert [each.as_json() for each in skipped] == [
        {"fault": "osd-kill", "targets": ["mon-leader", "s1", "s2"], "why": "not these"},
        {"fault": "ovs-kill", "targets": [], "why": "no leader found"},
        {"fault": "power-loss", "targets": ["vip", "writer", "c2"], "why": "c2 has no BMC"},
        {"fault": "two-storage-hosts", "targets": [], "why": "not these"},
    ]


def test_router_faults_are_drilled_under_ovn() -> None:
    possible, skipped = kinds(cloud("ovn"), catalogue().values(), always)
    assert {"network-node-power-loss", "uplink-loss", "ovs-kill"} <= {kind.fault for kind in possible}
    assert {"l3-agent-kill", "dhcp-agent-kill"} <= {each.fault for each in skipped}
