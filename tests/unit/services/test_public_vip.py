"""What a public VIP changes on the hosts, and for the clients of nines."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ElementTree
from dataclasses import replace
from pathlib import Path

import pytest
from public_vips import ON_MANAGEMENT, ON_PUBLIC, VIP, VIP6, lab_with

from fournines.clients.prober.selection import admin_of
from fournines.deploy import clouds_yaml, firewall
from fournines.model import Cloud
from fournines.model.cloud import Public, Ssh
from fournines.model.resources import File, Unit
from fournines.ops import certs
from fournines.services import catalogue
from fournines.services.pacemaker import cib
from fournines.services.pacemaker.corosync import knet_networks
from fournines.state import Vault


@pytest.fixture(scope="module")
def public(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return lab_with(tmp_path_factory.mktemp("public"), *ON_PUBLIC)


def files(cloud: Cloud, vault: Vault, service: str) -> dict[str, str]:
    found = catalogue()[service].resources(cloud, cloud.host("c1"), vault)
    return {each.path: each.content for each in found if isinstance(each, File)}


def test_haproxy_binds_only_public_endpoints(public: Cloud, vault: Vault) -> None:
    text = files(public, vault, "haproxy")["/etc/haproxy/haproxy.cfg"]
    wanted = {port for each in public.endpoints.values() if each.public for port in each.vip_ports}
    assert 8775 not in wanted
    for host in (VIP, f"[{VIP6}]"):
        assert {int(port) for port in re.findall(rf"bind {re.escape(host)}:(\d+)", text)} == wanted
        assert f"bind {host}:5000 transparent ssl crt /etc/haproxy/tls/api-public.pem " in text


def test_the_public_certificate(public: Cloud, vault: Vault) -> None:
    named = replace(public, public=Public("cloud.example.net", None))
    pem = files(named, vault, "haproxy")["/etc/haproxy/tls/api-public.pem"]
    assert pem.startswith(f"CERTIFICATE(api-public: {VIP}, {VIP6}, cloud.example.net)")
    assert set(certs.names(public)["api-public"]) == {"c1", "c2", "c3"}, "it is monitored and rotated"


def test_adding_it_restarts_nothing_that_serves_the_internal_vip(public: Cloud, vault: Vault) -> None:
    before = replace(public, public_vips=())
    for service in ("haproxy", "pacemaker", "corosync"):
        old, new = files(before, vault, service), files(public, vault, service)
        units = catalogue()[service].resources(public, public.host("c1"), vault)
        (unit,) = (each for each in units if isinstance(each, Unit) and each.name == f"{service}.service")
        assert [new[path] for path in unit.reads] == [old[path] for path in unit.reads]
    old, new = (cib.configuration(each, each.having("control"), "off") for each in (before, public))
    assert len({ElementTree.tostring(each.findall("resources/primitive[@id='vip']")[0]) for each in (old, new)}) == 1


def test_pacemaker_keeps_the_vips_together(public: Cloud) -> None:
    configuration = cib.configuration(public, public.having("control"), "off")
    colocations = {(each.get("rsc"), each.get("with-rsc")) for each in configuration.iter("rsc_colocation")}
    assert colocations == {("vip-public", "vip"), ("vip-public6", "vip")}
    pairs = configuration.findall("resources/primitive[@id='vip-public6']/instance_attributes/nvpair")
    wanted = {"ip": VIP6, "cidr_netmask": "64", "subnet": "10.71.5.0/24", "gateway": "fd71:5::1"}
    assert wanted.items() <= {each.get("name"): each.get("value") for each in pairs}.items()


def test_the_public_network_displaces_no_corosync_link(public: Cloud) -> None:
    kept = ("management", "tunnel", "public")
    hosts = [
        replace(host, addresses={name: host.addresses[name] for name in kept}) for host in public.having("control")
    ]
    assert knet_networks(public, hosts) == ("management", "tunnel")


def test_the_firewall_opens_nothing_else_on_it(public: Cloud) -> None:
    host = replace(public.host("c1"), ssh=Ssh("10.71.0.11", 22, "root", None))
    rules = [line.strip() for line in firewall.ruleset(public.with_hosts([host]), host).splitlines()]
    ssh = rules.index("tcp dport { 22 } accept")
    for match in (f"ip daddr {VIP} ", f"ip6 daddr {VIP6} "):
        accept, drop = (line.removeprefix(match) for line in rules[:ssh] if line.startswith(match))
        assert "5000" in accept
        assert "8775" not in accept
        assert drop == "counter drop"
    assert "ip daddr 10.71.5.11/32 tcp dport { 22 } counter drop" in rules[:ssh]


@pytest.mark.parametrize(
    ("changes", "clients", "sources"),
    [
        ((), None, ""),
        (ON_PUBLIC, None, "ip saddr != { 10.71.3.0/24, 10.71.5.0/24 } "),
        (ON_MANAGEMENT, "[]", "ip saddr 10.71.0.0/24 "),
        (ON_PUBLIC, "[10.9.0.7, 10.71.0.0/25]", "ip saddr { 10.9.0.7/32, 10.71.0.0/24 } "),
    ],
)
def test_sources_of_the_internal_vip(
    tmp_path: Path, changes: tuple[tuple[str, str], ...], clients: str | None, sources: str
) -> None:
    more = f"services:\n  haproxy: {{internal_clients: {clients}}}\n" if clients else ""
    cloud = lab_with(tmp_path, *changes, more=more)
    rules = firewall.ruleset(cloud, cloud.host("c1"))
    assert re.findall(r"^ +(.*)ip daddr 10\.71\.0\.10 tcp dport .* 5000,", rules, re.M) == [sources]


def test_every_management_subnet_reaches_ssh(tmp_path: Path) -> None:
    cloud = lab_with(
        tmp_path,
        ("vip: 10.71.0.10", "vip: 10.71.0.10, racks: {r4: {cidr: 10.71.8.0/24}}"),
        ("\nracks:\n", "\nracks:\n  r4: {}\n"),
    )
    rule = "ip saddr { 10.71.0.0/24, 10.71.8.0/24 } ip daddr 10.71.0.11 tcp dport { 22 } accept"
    assert rule in firewall.ruleset(cloud, cloud.host("c1"))


def test_probes_and_customers_use_it_and_the_operator_does_not(public: Cloud, tmp_path: Path) -> None:
    vault = Vault(tmp_path / "vault")
    endpoints = admin_of(public, vault).endpoints
    assert (endpoints["nova"], endpoints["nova-metadata"]) == (f"https://{VIP}:8774", f"https://{public.vip}:8775")
    assert f"https://{VIP}:5000" in clouds_yaml.render_customer(public, "acme", "secret", None)
    assert VIP not in clouds_yaml.render(public, vault)
    assert 'interface: "internal"' in clouds_yaml.render(public, vault)
