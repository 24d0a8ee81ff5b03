"""Converting a kolla-ansible site."""

import itertools
import re
from pathlib import Path

import pytest
from kolla_site import converted

from fournines.cli.clouds import load
from fournines.convert.kolla.inventory import read_inventory
from fournines.errors import SpecError
from fournines.model.spec.unknown_services import OTHER_PROJECTS

SECRET = "hunter2"
SITE = {
    "multinode": f"""
[control]
ctl[01:03]  ansible_become_password="{SECRET} x"  # a comment
[network:children]
control
[gpu]
gpu1.dc1.example.net:2222 ansible_host=10.99.0.5
[compute]
cmp1 ansible_host=10.50.0.21
cmp2 ansible_host=10.50.0.22
[compute:children]
gpu
[monitoring]
mon1
[deployment]
localhost ansible_connection=local
[all:vars]
ansible_user='kolla'
""",
    "group_vars/compute.yml": "tunnel_interface: bond0.20\nneutron_external_interface: eno2\n",
    "group_vars/gpu/main.yml": "neutron_external_interface: ens9\n",
    "host_vars/ctl01": "network_interface: outranked\nneutron_external_interface: eth1\n",
    "globals.yml": f"""---
kolla_base_distro: debian
network_interface: bond0
kolla_internal_vip_address: 10.50.0.10
kolla_external_vip_address: 198.51.100.10
kolla_external_vip_interface: "{{{{ network_interface }}}}.30"
kolla_external_fqdn: cloud.example.net
openstack_region_name: First
openstack_region_name: North
enable_neutron_provider_networks: "yes"
neutron_tenant_network_types: vlan,vxlan
enable_cinder: yes
enable_octavia: "yes"
enable_trove: "no"
cinder_backend_ceph: true
ceph_cinder_pool_name: block
docker_registry_password: {SECRET}
container_http_proxy: http://proxy.example.net:3128
fernet_token_expiry: "{{{{ 60 * 60 }}}}"
""",
    "config/nova.conf": f"""[DEFAULT]
block_device_allocate_retries = 300
instance_name_template = "a$$b-%08x"
transport_url = rabbit://u:{SECRET}@h/
state_path = $pybasedir/x
[libvirt]
cpu_mode = host-passthrough
""",
    "config/nova/nova-api.conf": "[DEFAULT]\nblock_device_allocate_retries = 400\n",
    "config/nova/gpu1.dc1.example.net/nova.conf": "[compute]\ncpu_dedicated_set = 4-31\n",
    "config/nova/vendordata.json": "{}",
    "config/neutron/ml2_conf.ini": "[ml2_type_vlan]\nnetwork_vlan_ranges = physnet1:100:199\n",
    "config/cinder/ceph.conf": "[global]\n\tfsid = 00000000-1111-2222-3333-444444444444\n"
    "\tmon_host = [v2:10.51.0.1:3300/0,v1:10.51.0.1:6789/0] [v2:10.51.0.2:3300/0]\n",
    "config/keystone/policy.json": '{"identity:list_users": "role:reader"}',
    "config/keystone/domains/keystone.corp.conf": f"""[identity]
driver = ldap
[ldap]
url = ldaps://ldap.example.net
suffix = dc=example,dc=net
user = cn=reader
password = {SECRET}
""",
}


@pytest.fixture
def draft(tmp_path):
    return converted(tmp_path, SITE)


def test_hosts_and_networks(draft):
    spec, hosts = draft.spec, draft.spec["hosts"]
    assert list(hosts) == ["ctl01", "ctl02", "ctl03", "gpu1.dc1.example.net", "cmp1", "cmp2"]
    assert (spec["region"], spec["provider"]) == ("North", {"kind": "ssh", "user": "kolla"})
    assert hosts["ctl01"]["roles"] == ["control", "network"]
    assert hosts["cmp1"]["networks"] == {"management": "10.50.0.21", "tunnel": "FILL-IN"}
    assert hosts["gpu1.dc1.example.net"]["ssh"] == {"port": "2222", "address": "10.99.0.5"}
    assert spec["networks"]["public"] == {"cidr": "FILL-IN", "vip": "198.51.100.10"}
    assert spec["physical_networks"]["physnet1"]["device"] == "eth1"
    assert spec["physical_networks"]["physnet1"]["tenant_vlans"] == [["100", "199"]]
    assert [host.get("devices", {}).get("physnet1") for host in hosts.values()][2:5] == [None, "ens9", "eno2"]
    assert re.findall(r"(?m)^  (c\w+\[.*):$", draft.text()) == ["ctl[01-03]", "cmp[1-2]"]


def test_services(draft):
    services = draft.spec["services"]
    assert services["nova"] == {
        "config": {"DEFAULT": {"block_device_allocate_retries": "400", "instance_name_template": "a$b-%08x"}}
    }
    assert services["nova-compute"] == {"cpu_model": "host-passthrough"}
    assert draft.spec["hosts"]["gpu1.dc1.example.net"]["services"] == {"nova-compute": {"dedicated_cpus": "4-31"}}
    assert services["keystone"]["policy"] == {"identity:list_users": "role:reader"}
    assert (services["ceph"]["monitors"], services["ceph"]["pools"]) == (
        ["10.51.0.1", "10.51.0.2"],
        {"volumes": "block"},
    )
    assert services["heat"] == {}


def test_what_is_dropped_is_named_without_its_value(draft):
    dropped = " ".join(draft.dropped)
    names = ("mon1", "enable_octavia", "fernet_token_expiry", "transport_url", "state_path", "nova/vendordata.json")
    assert [name for name in names if name not in dropped] == []
    assert [name for name in ("enable_trove", "enable_cinder", "localhost") if name in dropped] == []
    assert SECRET not in draft.text()


def test_the_file_loads_once_it_is_filled_in(nines, draft, tmp_path):
    file = tmp_path / "site.yaml"
    inputs = (str(tmp_path / "multinode"), str(tmp_path / "globals.yml"))
    assert nines("init", "--from-kolla", *inputs, "--out", str(file)).code == 0
    result = nines("check", str(file))
    assert (result.code, result.codes) == (2, ["FILE-BAD-VALUE"]), result.err
    cidrs = iter(("10.50.0.0/24", "10.50.1.0/24", "198.51.100.0/24", "203.0.113.0/24"))
    ends = {"tunnel": iter(("[11-13]", "20", "[21-22]")), "management": iter(("[11-13]", "20"))}
    values = {
        "cidr": cidrs,
        "management": (f"10.50.0.{end}" for end in ends["management"]),
        "tunnel": (f"10.50.1.{end}" for end in ends["tunnel"]),
        "public": iter(["198.51.100.[11-13]"]),
        "gateway": iter(["203.0.113.1"]),
    }
    path = itertools.repeat("/etc/secret")
    file.write_text(re.sub(r"(\w+): FILL-IN", lambda m: f'{m[1]}: "{next(values.get(m[1], path))}"', file.read_text()))
    cloud = load(str(file))
    assert str(cloud.host("cmp2").management) == "10.50.0.22"
    assert cloud.services["keystone"].options["domains"]["corp"]["ldap"]["user"] == "cn=reader"
    assert all(placement.built for placement in cloud.services.values())


def test_all_in_one_without_ceph(tmp_path):
    inventory = "".join(f"[{group}]\nlocalhost\n" for group in ("control", "network", "compute", "storage"))
    (host,) = converted(tmp_path, {"multinode": inventory, "globals.yml": "---\n"}).spec["hosts"].values()
    assert (host["roles"][-1], host["disks"]) == ("storage", {"d0": {"device": "FILL-IN"}})


def test_ranges_multiply(tmp_path):
    (tmp_path / "hosts").write_text("[a]\nr[a:b]n[8:10:2]\n[control:children]\na\n")
    assert list(read_inventory(tmp_path).hosts) == ["ran8", "ran10", "rbn8", "rbn10"]


@pytest.mark.parametrize(
    ("name", "text", "line", "code"),
    [
        ("multinode", "all:\n  hosts:\n", 1, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[compute]\nc1\n", 1, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc[3:1]\n", 2, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc[1-3]\n", 2, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc[1:999999999]\n", 2, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc1 a='b\n", 2, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[a]\nc1\n[control:children]\na\n[a:children]\ncontrol\n", 6, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc1\n[control:children]\ncontrol\n", 4, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc1\n[control:children]\nall\n", 4, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc1\n[network:children]\ncontorl\n", 4, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\nc1\n[contorl:vars]\na=1\n", 3, "KOLLA-BAD-INVENTORY"),
        ("multinode", "[control]\na[1:5000]\nb[1:5000]\nc[1:5000]\n", 4, "KOLLA-BAD-INVENTORY"),
        ("globals.yml", "a: 1\nb: c: d\n", 2, "FILE-SYNTAX"),
    ],
)
def test_bad_input_has_a_position(tmp_path, name, text, line, code):
    with pytest.raises(SpecError) as caught:
        converted(tmp_path, SITE | {name: text})
    assert caught.value.code == code
    assert caught.value.message.startswith(f"{tmp_path / name}:{line}:")


def test_the_manual_names_every_missing_project():
    manual = (Path(__file__).parents[3] / "docs/plan/install.md").read_text().partition("does not deploy")[2].lower()
    assert [name for name in OTHER_PROJECTS if name not in manual] == []
