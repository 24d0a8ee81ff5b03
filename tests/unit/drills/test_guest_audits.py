"""The guest inventory, read from a server that fakes the APIs, and the audits that use it."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

import pytest
from fake_cloud import FakeCloud

from fournines.drills import inventory
from fournines.drills.audits import Outcome, guests_agree, no_orphans
from fournines.drills.inventory import Inventory, Port, Server
from fournines.errors import DrillError

ON_G1 = Server(id="a", name="web", status="ACTIVE", task=None, paused=False, host="g1", node="g1.example")
STOPPED = Server(id="b", name="old", status="SHUTOFF", task=None, paused=False, host="g2", node="g2.example")
NOWHERE = Server(id="c", name="bad", status="ERROR", task=None, paused=False, host=None, node=None)
INVENTORY = Inventory(
    servers=(ON_G1, STOPPED, NOWHERE),
    allocations={"a": frozenset({"g1.example"}), "b": frozenset({"g2.example"})},
    ports=(Port(id="p", server="a", host="g1"), Port(id="q", server="b", host="g2")),
    attachments={"v (x)": "a"},
    migrations=frozenset(),
)
RUNNING: Mapping[str, Collection[str]] = {"g1": ["a"], "g2": []}


def server(server: Server) -> dict[str, Any]:
    """The server in Nova's format."""
    return {
        "id": server.id,
        "name": server.name,
        "status": server.status,
        "OS-EXT-STS:task_state": server.task,
        "OS-EXT-STS:power_state": 3 if server.paused else 4 if server.off else 1,
        "OS-EXT-SRV-ATTR:host": server.host,
        "OS-EXT-SRV-ATTR:hypervisor_hostname": server.node,
    }


def port(id: str, owner: str, device: str, host: str) -> dict[str, Any]:
    return {"id": id, "device_owner": owner, "device_id": device, "binding:host_id": host}


@pytest.fixture
def nova(keystone: FakeCloud) -> FakeCloud:
    """A cloud whose APIs return INVENTORY."""
    keystone.lists = {
        "/v2.1/servers/detail": [server(each) for each in INVENTORY.servers],
        "/resource_providers": [{"uuid": f"u{n}", "name": f"g{n}.example"} for n in (1, 2)],
        "/v2.0/ports": [
            port("p", "compute:nova", "a", "g1"),
            port("r", "network:dhcp", "dhcp", "n1"),
            port("q", "compute:az2", "b", "g2"),
        ],
        "/v3/attachments": [
            {"id": "x", "volume_id": "v", "instance": "a"},
            {"id": "y", "volume_id": "w", "instance": None},
        ],
    }
    keystone.allocations = {"u1": {"a": {"resources": {"VCPU": 1}}}, "u2": {"b": {"resources": {"VCPU": 1}}}}
    return keystone


def test_inventory_is_read_from_the_apis(nova: FakeCloud) -> None:
    assert inventory.take(nova.api()) == INVENTORY
    assert not [path for _, path, _ in nova.requests if "migrations" in path], "every consumer is a server"


def test_inventory_detects_a_guest_paused_by_its_hypervisor(nova: FakeCloud) -> None:
    nova.lists["/v2.1/servers/detail"] = [server(replace(ON_G1, paused=True))]
    assert inventory.take(nova.api()).servers == (replace(ON_G1, paused=True),)


@pytest.mark.parametrize(
    ("status", "off", "processes", "expected"),
    [
        ("VERIFY_RESIZE", True, [], "ok"),
        ("RESCUE", True, [], "ok"),
        ("RESCUE", True, ["a"], "fail"),
        ("RESCUE", False, [], "fail"),
        ("ACTIVE", True, [], "fail"),
    ],
)
def test_only_a_resized_or_rescued_guest_may_be_off(nova, status, off, processes, expected):
    nova.lists["/v2.1/servers/detail"][0] = server(replace(ON_G1, status=status, off=off))
    assert guests_agree.judge(inventory.take(nova.api()), {"g1": processes, "g2": []}, ())[0] == expected


def test_unknown_consumers_may_be_migrations(nova: FakeCloud) -> None:
    nova.allocations["u2"]["m1"] = nova.allocations["u2"]["m2"] = {"resources": {}}
    nova.lists["/v2.1/os-migrations"] = [{"uuid": "m1", "status": "running"}, {"uuid": "m2", "status": "completed"}]
    listed = inventory.take(nova.api())
    assert listed.migrations == {"m1"}
    outcome, detail = no_orphans.judge(listed, RUNNING, ())
    assert outcome == "fail"
    assert detail.endswith("an allocation on g2.example of m2"), "and not of m1"


def test_inventory_follows_pagination(nova: FakeCloud) -> None:
    nova.lists["/v2.1/servers/detail"] = [server(replace(STOPPED, id=f"s{n}")) for n in range(1001)]
    assert len(inventory.take(nova.api()).servers) == 1001


def test_an_api_error_raises(nova: FakeCloud) -> None:
    nova.become("error")
    with pytest.raises(DrillError, match=r"list guests.* status 503"):
        inventory.take(nova.api())


def test_a_consistent_inventory_is_ok() -> None:
    outcome, detail = guests_agree.judge(INVENTORY, RUNNING, ())
    assert outcome == "ok"
    assert "3 guests" in detail
    outcome, detail = no_orphans.judge(INVENTORY, RUNNING, ())
    assert outcome == "ok"
    assert all(count in detail for count in ("1 process", "2 allocations", "2 ports", "1 attached", "3 guests"))
    empty = Inventory(servers=(), allocations={}, ports=(), attachments={}, migrations=frozenset())
    assert guests_agree.judge(empty, {"g1": []}, ()) == ("ok", "no guests")


@pytest.mark.parametrize(
    ("listed", "running", "why"),
    [
        (INVENTORY, {"g1": [], "g2": []}, "web (a): ACTIVE on g1, but its process is on no host"),
        (INVENTORY, {"g1": [], "g2": ["a"]}, "its process is on g2"),
        (INVENTORY, {"g1": ["a"], "g2": ["a"]}, "its process is on g1 and g2"),
        (INVENTORY, {"g1": ["a"], "g2": ["b"]}, "old (b): SHUTOFF on g2, but its process is on g2"),
        (
            replace(INVENTORY, allocations={**INVENTORY.allocations, "a": frozenset({"g1.example", "g2.example"})}),
            RUNNING,
            "allocations are on g1.example and g2.example",
        ),
        (
            replace(INVENTORY, allocations={"a": frozenset({"g1.example"})}),
            RUNNING,
            "(b): SHUTOFF on g2, but its alloc",
        ),
        (
            replace(INVENTORY, allocations={**INVENTORY.allocations, "c": frozenset({"g1.example"})}),
            RUNNING,
            "bad (c): ERROR on no host, but its allocations are on g1.example",
        ),
        (replace(INVENTORY, ports=(Port(id="p", server="a", host="g2"),)), RUNNING, "its ports are bound to g2"),
        (replace(INVENTORY, ports=(Port(id="p", server="a", host=""),)), RUNNING, "its ports are bound to no host"),
    ],
)
def test_each_mismatch_fails(listed: Inventory, running: Mapping[str, Collection[str]], why: str) -> None:
    outcome, detail = guests_agree.judge(listed, running, ())
    assert outcome == "fail"
    assert why in detail


def with_first(**changed: Any) -> Inventory:
    return replace(INVENTORY, servers=(replace(ON_G1, **changed), STOPPED))


@pytest.mark.parametrize(
    ("listed", "running", "unreachable", "outcome"),
    [
        (with_first(paused=True), RUNNING, (), "fail"),
        (with_first(paused=True, status="PAUSED"), RUNNING, (), "ok"),
        (with_first(paused=True, task="migrating"), RUNNING, (), "unknown"),
        (with_first(task="migrating"), {"g1": [], "g2": ["a"]}, (), "unknown"),
        (with_first(status="BUILD"), {"g1": [], "g2": []}, (), "unknown"),
        (with_first(status="ERROR"), {"g1": [], "g2": []}, (), "ok"),
        (INVENTORY, {"g1": [], "g2": []}, ("g1",), "unknown"),
        (INVENTORY, {"g1": [], "g2": ["a"]}, ("g1",), "fail"),
        (INVENTORY, {"g1": [], "g2": []}, ("g2",), "fail"),
        (INVENTORY, RUNNING, ("g2",), "unknown"),
    ],
    ids=[
        "paused in libvirt only",
        "paused",
        "paused while migrating",
        "migrating",
        "building",
        "failed",
        "its host unreachable",
        "running elsewhere",
        "not running",
        "other host unreachable",
    ],
)
def test_guests_in_transition_and_unreachable_hosts(
    listed: Inventory, running: Mapping[str, Collection[str]], unreachable: Collection[str], outcome: Outcome
) -> None:
    assert guests_agree.judge(listed, running, unreachable)[0] == outcome


@pytest.mark.parametrize(
    ("listed", "running", "why"),
    [
        (INVENTORY, {"g1": ["a"], "g2": ["z"]}, "a process on g2 of z"),
        (replace(INVENTORY, allocations={"z": frozenset({"g1"})}), RUNNING, "an allocation on g1 of z"),
        (replace(INVENTORY, ports=(Port(id="p", server="z", host="g1"),)), RUNNING, "port p of z"),
        (replace(INVENTORY, attachments={"v (x)": "z"}), RUNNING, "an attachment of volume v (x) of z"),
    ],
)
def test_each_kind_of_orphan_fails(listed: Inventory, running: Mapping[str, Collection[str]], why: str) -> None:
    for unreachable in ((), ("g2",)):
        outcome, detail = no_orphans.judge(listed, running, unreachable)
        assert (outcome, why in detail) == ("fail", True)
    assert no_orphans.judge(INVENTORY, RUNNING, ("g2",))[0] == "unknown"
