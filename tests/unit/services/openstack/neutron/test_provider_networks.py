"""Physical and provider networks, and tunnels over the management network: the cloud file and what it renders."""

from __future__ import annotations

import json
from ipaddress import IPv4Address

import pytest

from fournines.clients import demo
from fournines.clients.start.external import choose
from fournines.errors import NinesError, SpecError
from fournines.model import load
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.openstack.neutron import provider_networks
from fournines.services.openstack.neutron.l3_uplink import L3Uplink
from fournines.services.openstack.neutron.pool import pool

SITE = """\
name: site
provider: {kind: lab}
racks: {r1: {}, r2: {}}
networks:
  management: {cidr: 10.75.0.0/24, vip: 10.75.0.10, racks: {r2: {cidr: 10.75.1.0/25}}}
physical_networks:
  trunk: {device: bond1, mtu: 9000}
  edge: {device: eno3, roles: [network]}
provider_networks:
  blue: {physical: trunk, vlan: 20, shared: true, cidr: 10.75.20.0/24, cidr6: "fd75:20::/64"}
  green: {physical: edge, vlan: 30, cidr: 10.75.30.0/24}
hosts:
  a[1-3]:
    roles: [control, network, compute, storage]
    rack: r1
    networks:
      management: 10.75.0.[11-13]
    disks: {a: {}}
  g1: {roles: [compute], rack: r2, networks: {management: 10.75.1.41}, devices: {trunk: eth7}}
"""
EXTERNAL = ("physical_networks:", "  external: {cidr: 10.75.3.0/24}\nphysical_networks:")
TENANTS = ("mtu: 9000", "tenant_vlans: [[100, 199], [300, 399]]")
AGENT, ML2 = (f"/etc/neutron/plugins/ml2/{name}.ini" for name in ("openvswitch_agent", "ml2_conf"))


@pytest.fixture
def site(tmp_path):
    def read(*changes):
        text = SITE
        for old, new in changes:
            assert text.count(old) == 1
            text = text.replace(old, new)
        (tmp_path / "site.yaml").write_text(text)
        return load(tmp_path / "site.yaml", catalogue())

    return read


@pytest.fixture
def rendered(vault):
    def content(cloud, service, host, path):
        resources = catalogue()[service].resources(cloud, cloud.host(host), vault)
        return next(each.content for each in resources if isinstance(each, File) and each.path == path)

    return content


def test_each_host_bridges_its_own_devices(site, rendered):
    cloud = site()
    assert json.loads(rendered(cloud, "openvswitch", "g1", "/etc/fournines/openvswitch.json")) == {
        "host": "g1",
        "bridges": {
            "br-underlay": {
                "address": "10.75.1.41",
                "prefix": 25,
                "netdev_only": True,
                "shared": True,
                "gateway": "10.75.1.1",
            }
        },
        "devices": {"br-trunk": {"device": "eth7", "mtu": 9000}},
    }
    assert {"local_ip = 10.75.1.41", "bridge_mappings = trunk:br-trunk"} <= {
        *rendered(cloud, "neutron-openvswitch", "g1", AGENT).splitlines()
    }
    assert "bridge_mappings = trunk:br-trunk,edge:br-edge\n" in rendered(cloud, "neutron-openvswitch", "a1", AGENT)


def test_a_physical_network_may_have_a_larger_mtu_than_the_tunnels(site, rendered):
    cloud = site()
    assert "global_physnet_mtu = 9000\n" in rendered(cloud, "neutron", "a1", "/etc/neutron/neutron.conf")
    lines = {*rendered(cloud, "neutron", "a1", ML2).splitlines()}
    assert {"path_mtu = 1500", "physical_network_mtus = trunk:9000,edge:1500", "tenant_network_types = vxlan"} <= lines


def test_projects_get_only_the_declared_vlans(site, rendered):
    cloud = site(TENANTS)
    lines = {*rendered(cloud, "neutron", "a1", ML2).splitlines()}
    assert {
        "network_vlan_ranges = trunk:100:199,trunk:300:399,edge:30:30",
        "tenant_network_types = vlan,vxlan",
    } <= lines
    assert "l3_ha_network_type = vxlan\n" in rendered(cloud, "neutron", "a1", "/etc/neutron/neutron.conf")


def test_only_networks_that_guests_can_reach_have_dhcp(site):
    cloud = site(("compute, storage", "storage"))
    bodies = {name: provider_networks.subnet_body(cloud, each) for name, each in cloud.provider_networks.items()}
    assert {name: body["enable_dhcp"] for name, body in bodies.items()} == {"blue": True, "green": False}
    assert bodies["blue"]["allocation_pools"] == [{"start": "10.75.20.2", "end": "10.75.20.254"}]


def test_the_pool_avoids_the_public_vip(site):
    cloud = site(
        ("physical_networks:", "  external: {cidr: 10.75.3.0/24, vip: 10.75.3.200}\nphysical_networks:"),
        ("10.75.0.[11-13]", "10.75.0.[11-13]\n      external: 10.75.3.[11-13]"),
    )
    assert pool(cloud, cloud.provider_networks["external"]) == (IPv4Address("10.75.3.14"), IPv4Address("10.75.3.199"))


def test_routers_need_no_address_on_an_external_network(site, rendered):
    cloud = site()
    assert (demo.possible(cloud), choose(cloud).name, choose(cloud, "green").name) == (True, "blue", "green")
    config = json.loads(rendered(cloud, "l3-uplink", "a1", "/etc/fournines/l3-uplink.json"))
    assert "external" not in config
    assert config["unnumbered"]["green"] == {"bridge": "br-edge", "vlan": 30, "gateway": "10.75.30.1"}
    facts = {
        "a1": {"level": 1, "levels": {"blue": 2, "green": 1}},
        "a2": {"level": 2, "levels": {"blue": 2, "green": 2}},
    }
    (remark,) = L3Uplink().status_lines(cloud, {"l3-uplink": facts})
    assert (remark.code, "green" in remark.text) == ("L3-GATEWAY-UNREACHABLE", True)


def test_a_cloud_without_an_external_network_has_no_demo(site):
    cloud = site(("vlan: 20", "vlan: 20, external: false"), ("vlan: 30", "vlan: 30, external: false"))
    assert not demo.possible(cloud)
    with pytest.raises(NinesError) as error:
        choose(cloud, "blue")
    assert error.value.code == "FILE-UNKNOWN-NAME"


@pytest.mark.parametrize(
    ("changes", "code", "line"),
    [
        ([("physical: edge", "physical: egde")], "FILE-UNKNOWN-NAME", 11),
        ([("physical: edge", "physical: external")], "FILE-UNKNOWN-NAME", 11),
        ([("edge, vlan: 30", "trunk, vlan: 20")], "FILE-ADDRESS-CONFLICT", 11),
        ([("edge, vlan: 30", "trunk"), ("vlan: 20, ", "")], "FILE-ADDRESS-CONFLICT", 11),
        ([EXTERNAL, ("edge, vlan: 30", "external")], "FILE-ADDRESS-CONFLICT", 12),
        ([EXTERNAL, ("green:", "external:")], "FILE-DUPLICATE-KEY", 12),
        ([("  edge:", "  int: {device: x}\n  edge:")], "FILE-BAD-VALUE", 8),
        ([("mtu: 9000", "tenant_vlans: [[200, 100]]")], "FILE-BAD-VALUE", 7),
        ([("mtu: 9000", "tenant_vlans: [[100, 200], [200, 300]]")], "FILE-BAD-VALUE", 7),
        ([("mtu: 9000", "tenant_vlans: [[10, 20]]")], "FILE-ADDRESS-CONFLICT", 10),
        ([("roles: [network]", "roles: [network], tenant_vlans: [[1, 2]]")], "FILE-BAD-VALUE", 8),
        ([("vlan: 30", "vlan: 30, shared: yes")], "FILE-BAD-VALUE", 11),
        ([("vlan: 30", "vlan: 30, gateway: 10.75.31.1")], "FILE-BAD-ADDRESS", 11),
        ([("vlan: 30", "vlan: 30, pool: [10.75.30.9, 10.75.30.255]")], "FILE-BAD-ADDRESS", 11),
        ([("vlan: 30", "vlan: 30, pool: [10.75.30.1, 10.75.30.9]")], "FILE-ADDRESS-CONFLICT", 11),
        ([("vlan: 30", 'vlan: 30, gateway6: "fd75::1"')], "FILE-MISSING-KEY", 11),
        ([("vlan: 30", 'vlan: 30, cidr6: "fd75:20::/64"')], "FILE-ADDRESS-CONFLICT", 11),
        ([("10.75.30.0/24", "10.75.1.0/24")], "FILE-ADDRESS-CONFLICT", 11),
        ([("::/64", "::/48")], "FILE-BAD-VALUE", 10),
        ([("device: eno3", "device: bond1")], "FILE-DUPLICATE-DEVICE", 8),
        ([("device: eno3", "device: management")], "FILE-DUPLICATE-DEVICE", 8),
        ([("{trunk: eth7}", "{trnuk: eth7}")], "FILE-UNKNOWN-NAME", 19),
        ([("{trunk: eth7}", "{edge: eth7}")], "FILE-MISPLACED-KEY", 19),
        ([("kind: lab", "kind: ssh"), ("device: eno3, ", "")], "FILE-MISSING-KEY", 8),
    ],
)
def test_mistakes_are_refused_at_their_line(site, changes, code, line):
    with pytest.raises(SpecError) as error:
        site(*changes)
    assert any(each.code == code and f"site.yaml:{line}:" in each.message for each in error.value.failures)
