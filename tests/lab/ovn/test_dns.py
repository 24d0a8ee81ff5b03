"""Designate and its name servers, as a project's member and a resolver see them."""

from __future__ import annotations

import os
import secrets
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import pytest
from drill_support import conclusive_drill, failed_audits
from everyday_support import connect
from openstack.exceptions import ConflictException, ForbiddenException
from running_lab import RunningLab, wait_until

from fournines.clients.verify.client import failures
from fournines.services.bind import service as bind
from fournines.services.bind.onhost.dns_query import NS, PTR, SOA, A, ask
from fournines.services.openstack.designate import pool

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]
EMAIL = "owner@shop.test"


@pytest.fixture(scope="module")
def member(built_lab: RunningLab) -> Iterator[Any]:
    with closing(connect(Path(built_lab.json("project", "add", "names")["clouds_yaml"]), "names")) as sdk:
        yield sdk
        for each in list(sdk.dns.zones()):
            sdk.dns.delete_zone(each)


@pytest.fixture(scope="module")
def servers(built_lab: RunningLab) -> dict[str, str]:
    return bind.addresses(built_lab.cloud)


@pytest.fixture(scope="module")
def zone(member: Any) -> Any:
    return new_zone(member)


def new_zone(member: Any) -> Any:
    return member.dns.create_zone(name=f"shop-{secrets.token_hex(3)}.test.", email=EMAIL)


def served(addresses: Iterable[str], name: str, kind: int, *values: str) -> None:
    """Wait until each server gives exactly these answers."""

    def everywhere() -> bool:
        with suppress(OSError):
            return all(ask(address, name, kind).values == values for address in addresses)
        return False

    began = time.monotonic()
    wait_until(everywhere, f"{name} to be {values}")
    print(f"{name} is {values} after {time.monotonic() - began:.1f} s")


def producers(lab: RunningLab, hosts: Iterable[str]) -> list[str]:
    return [host for host in hosts if "designate-produ" in lab.on(host, "ps", "-u", "designate", "-o", "comm=")]


def test_every_server_has_a_members_record(built_lab, member, servers, zone):
    served(servers.values(), zone.name, NS, *pool.ns_names(built_lab.cloud))
    record = member.dns.create_recordset(zone, name=f"www.{zone.name}", type="A", records=["192.0.2.7"])
    served(servers.values(), record.name, A, "192.0.2.7")
    wait_until(lambda: member.dns.get_zone(zone.id).status == "ACTIVE", "the zone to be active", 240)


def test_the_servers_neither_recurse_nor_show_the_catalog(built_lab, servers):
    for host, address in servers.items():
        assert ask(address, "elsewhere.invalid.", A).status == "REFUSED"
        assert ask(address, bind.CATALOG, SOA).status == "REFUSED"
        assert not [
            line for line in built_lab.unit_log(host, "named") if "resolving" in line or "sending notifies" in line
        ]


def test_a_member_cannot_take_a_reverse_zone(built_lab, member):
    with pytest.raises((ConflictException, ForbiddenException)):
        member.dns.create_zone(name=pool.reverse_zones(built_lab.cloud)[0], email=EMAIL)


def test_designate_reaches_only_controllers(built_lab, servers):
    """The same connection to one of the lab's compute hosts, by two users."""
    address = built_lab.cloud.having("compute")[0].management
    script = f"import socket; s = socket.socket(); s.settimeout(5); print(s.connect_ex(('{address}', 22)) == 0)"
    for host in servers:
        reached = [
            built_lab.on(host, "runuser", "-u", user, "--", "python3", "-ISc", script) for user in ("bind", "designate")
        ]
        assert reached == ["True\n", "False\n"]


def test_floating_ips_have_forward_and_reverse_records(built_lab, member, servers, zone):
    neutron = member.network
    external = neutron.find_network(built_lab.cloud.floating_network.name).id
    with ExitStack() as undo:
        network = neutron.create_network(name="named", dns_domain=zone.name)
        undo.callback(neutron.delete_network, network)
        subnet = neutron.create_subnet(network_id=network.id, ip_version=4, cidr="192.168.53.0/24")
        router = neutron.create_router(name="named", external_gateway_info={"network_id": external})
        undo.callback(neutron.delete_router, router)
        neutron.add_interface_to_router(router, subnet.id)
        undo.callback(neutron.remove_interface_from_router, router, subnet.id)
        port = neutron.create_port(network_id=network.id, dns_name="port")
        undo.callback(neutron.delete_port, port)
        addresses = {}
        for name, how in {"port": {"port_id": port.id}, "own": {"dns_name": "own", "dns_domain": zone.name}}.items():
            floating = neutron.create_ip(floating_network_id=external, **how)
            undo.callback(neutron.delete_ip, floating)
            addresses[f"{name}.{zone.name}"] = floating.floating_ip_address
        for name, address in addresses.items():
            served(servers.values(), name, A, address)
            served(servers.values(), IPv4Address(address).reverse_pointer, PTR, name)
    for name, address in addresses.items():
        served(servers.values(), name, A)
        served(servers.values(), IPv4Address(address).reverse_pointer, PTR)


def test_a_server_catches_up_on_what_it_missed(built_lab, member, servers):
    names, (host, *others) = pool.ns_names(built_lab.cloud), servers
    deleted = new_zone(member)
    served(servers.values(), deleted.name, NS, *names)
    built_lab.on(host, "systemctl", "stop", "named")
    try:
        member.dns.delete_zone(deleted)
        created = new_zone(member)
        served([servers[each] for each in others], created.name, NS, *names)
        wait_until(lambda: member.dns.get_zone(created.id).status == "ACTIVE", "the zone to be active", 240)
    finally:
        built_lab.on(host, "systemctl", "start", "named")
    served(servers.values(), created.name, NS, *names)
    served(servers.values(), deleted.name, NS)


def test_queries_and_changes_survive_the_power_loss_of_the_active_producer(lab, member, servers, zone):
    (host,) = producers(lab, servers)
    others = {name: address for name, address in servers.items() if name != host}
    name, power = f"later.{zone.name}", lab.power(host)

    def accepted() -> bool:
        try:
            member.dns.create_recordset(zone, name=name, type="A", records=["192.0.2.8"])
        except failures() as error:
            return isinstance(error, ConflictException)
        return True

    with ThreadPoolExecutor(1) as thread:
        drill = thread.submit(conclusive_drill, lab, "power-loss", "--target", host)
        wait_until(lambda: drill.done() or power.power() == "off", "the power loss", 900)
        assert not drill.done(), drill.result()
        lost = time.monotonic()
        wait_until(accepted, "the API to accept a record", 180)
        served(others.values(), name, A, "192.0.2.8")
        print(f"a change was served {time.monotonic() - lost:.0f} s after the power loss")
        assert len(producers(lab, others)) == 1
        report = drill.result()
    assert failed_audits(report) == []
    assert "name-servers-current" in {each["name"] for each in report["audits"]}
    (answers,) = (each for each in report["probes"] if each["name"] == "dns-answer")
    assert answers["requests"]
    assert (answers["errors"], answers["outages"]) == (0, []), answers
    assert ask(servers[host], name, A).values == ("192.0.2.8",)
    assert len(producers(lab, servers)) == 1


def test_the_smoke_tests_of_tempests_plugins_pass(built_lab):
    found = built_lab.json("verify", "--tempest", r"_tempest_plugin\..*\bsmoke\b", timeout=1700, exits=(0, 1))
    assert {each["id"]: each["reason"] for each in found["tests"] if each["status"] == "failed"} == {}
    assert {name: each["passed"] for name, each in found["areas"].items()} == {"dns": 5, "load balancer": 4}
    assert (found["leftovers"], found["ok"]) == ([], True)
