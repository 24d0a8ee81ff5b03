"""The plan of a lab's networks, and stored interfaces. tests/lab/hosts/test_fabric.py builds the plan."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pytest

from fournines.hosts.lab import wiring
from fournines.hosts.lab.machine import Machine
from fournines.hosts.lab.names import Names
from fournines.model import Cloud, load
from fournines.services import catalogue

NAMES = Names("test", Path("/var/lib/fournines"))


@pytest.fixture(scope="module")
def site() -> Cloud:
    return load(Path(__file__).parents[3] / "lab/site/site.yaml", catalogue())


def nics(cloud: Cloud, host: str) -> tuple[wiring.Nic, ...]:
    return wiring.nics(NAMES, cloud.networks, host, cloud.host(host).addresses, cloud.physical_networks.values())


def test_a_routed_host(site: Cloud) -> None:
    assert [(nic.name, nic.bridge, nic.address, nic.routes, nic.switched) for nic in nics(site, "g1")] == [
        ("management", "management-r4", "10.75.1.41/24", ("10.75.0.0/24 via 10.75.1.1",), True),
        ("storage", "storage", "10.75.2.41/24", (), False),
        ("external", "external", "10.75.3.41/24", (), True),
        ("eth1", "phys.trunk", "", (), True),
    ]


def test_this_machine_is_the_gateway_where_clients_are(site: Cloud) -> None:
    gateways = wiring.plan(NAMES, *wiring.networks_of(site)).gateways
    assert {one.bridge: one.addresses for one in gateways if one.netns is None} == {
        "management": ("10.75.0.1/24",),
        "external": ("10.75.3.1/24",),
        "public": ("10.75.5.1/24", "fd75:5::1/64"),
        "trunk.20": ("10.75.20.1/24", "fd75:20::1/64"),
        "trunk.30": ("10.75.30.1/24",),
    }
    assert [one.addresses for one in gateways if one.netns] == [("10.75.0.254/24",), ("10.75.1.1/24",)]


def test_a_flat_provider_network_needs_no_tagger(site: Cloud) -> None:
    flat = replace(site.provider_networks["green"], vlan=None)
    plan = wiring.plan(NAMES, (), site.physical_networks.values(), [flat])
    assert ([one.bridge for one in plan.gateways], plan.vlans) == (["phys.trunk"], [])


def test_a_released_definition_gains_routes_and_interfaces(site: Cloud, tmp_path: Path) -> None:
    wanted, machine = nics(site, "a1"), Machine(Names("test", tmp_path), "a1", tmp_path)
    stored = {key: getattr(wanted[0], key) for key in ("network", "name", "port", "mac", "address", "mtu")}
    released = {"lower": ["layer"], "nics": [stored], "gateway": "10.75.0.1", "disks": [], "devices": []}
    (tmp_path / "machine.json").write_text(json.dumps(released))
    assert machine.update_nics(wanted) == wanted[1:]
    assert machine.definition().nics[0].routes == ("10.75.1.0/24 via 10.75.0.254",)
    assert machine.update_nics(wanted) == ()
