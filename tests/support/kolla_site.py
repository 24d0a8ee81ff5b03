"""Writes a kolla-ansible site, converts it, and fills the result in as an operator would."""

import copy
from dataclasses import replace
from ipaddress import IPv4Interface

from fournines.cli.clouds import load
from fournines.convert.kolla import convert

INVENTORY = """[control]
ctl1 ansible_host=10.90.2.11
ctl2 ansible_host=10.90.2.12
ctl3 ansible_host=10.90.2.13
[network:children]
control
[storage:children]
control
[compute]
cmp1 ansible_host=10.90.2.21
cmp2 ansible_host=10.90.2.22
"""
GLOBALS = "kolla_internal_vip_address: 10.90.2.250/24\n"
_VALUES = {
    "cidr": "203.0.113.0/24",
    "gateway": "203.0.113.1",
    "fsid": "00000000-0000-4000-8000-000000000009",
    "monitors": ["192.0.2.9"],
    "address": "192.0.2.9",
    "addresses": ["192.0.2.9"],
    "user": "someone",
    "port": 22,
    "url": "ldap://192.0.2.9",
    "suffix": "dc=example",
    "proxy": "http://192.0.2.9:3128",
    "public_vip": "10.90.2.249",
}


def converted(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return convert(folder / "multinode", folder / "globals.yml", "site")


def filled_in(folder, draft):
    """The cloud of the draft's text, with a value for each placeholder."""
    spec = copy.deepcopy(draft.spec)
    for number, (name, network) in enumerate(spec["networks"].items()):
        vip = network.get("vip", "FILL-IN").replace("FILL-IN", f"10.91.{number}.250")
        subnet = IPv4Interface(f"{vip}/24").network
        _fill(network, {**_VALUES, "cidr": str(subnet), "vip": vip})
        for index, host in enumerate(spec["hosts"].values()):
            if host["networks"].get(name) == "FILL-IN":
                host["networks"][name] = str(subnet[100 + index])
    for name, physical in spec["physical_networks"].items():
        _fill(physical, {"device": name})
    _fill(spec, {**_VALUES, "device": "/dev/disk/by-id/d0", **{name: name for name in spec["physical_networks"]}})
    (folder / "site.yaml").write_text(replace(draft, spec=spec).text())
    return load(str(folder / "site.yaml"))


def _fill(node, values):
    for key, value in node.items():
        if isinstance(value, dict):
            _fill(value, values)
        elif value == "FILL-IN":
            node[key] = values.get(key, "/srv/file")
