"""The inventory's hosts, with their roles and SSH settings."""

from __future__ import annotations

import re
from collections import Counter
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Interface
from typing import Any

from fournines.convert.draft import Draft
from fournines.convert.kolla.variables import Variables
from fournines.model.spec.placeholders import FILL_IN

_SSH = {
    "user": ("ansible_user", "ansible_ssh_user"),
    "port": ("ansible_port", "ansible_ssh_port"),
    "key": ("ansible_ssh_private_key_file", "ansible_private_key_file"),
}
_SSH_DEFAULTS = {"user": "root", "port": "22", "key": FILL_IN}


def convert(draft: Draft, variables: Variables, *, own_ceph: bool) -> dict[str, str]:
    """Returns inventory name -> name in the cloud file, for the hosts that have a role."""
    inventory = variables.inventory
    # In kolla-ansible, `storage` hosts run Cinder's daemons. With an existing Ceph they have no counterpart.
    wanted = ("control", "network", "compute", *(["storage"] if own_ceph else []))
    groups = {host: inventory.groups_of(host) for host in inventory.hosts}
    roles = {host: found for host in groups if (found := [role for role in wanted if role in groups[host]])}
    if others := [host for host in groups if host not in roles and groups[host] != ["deployment"]]:
        draft.dropped.append(f"hosts in none of the groups {', '.join(wanted)}: {', '.join(others)}")
    ssh = {host: _ssh(variables, host) for host in roles}
    common = {key: Counter(each[key] for each in ssh.values()).most_common(1)[0][0] for key in _SSH}
    draft.section("provider").update({"kind": "ssh"} | {key: value for key, value in common.items() if value})
    names: dict[str, str] = {}
    for host in roles:
        name = names[host] = _name(draft, host)
        entry: dict[str, Any] = {"roles": roles[host], "networks": {"management": FILL_IN}}
        own = {key: value or _SSH_DEFAULTS[key] for key, value in ssh[host].items() if value != common[key]}
        target = variables.get("ansible_host", host) or variables.get("ansible_ssh_host", host)
        if _near_vip(variables, target or host):
            entry["networks"]["management"] = target or host
            draft.to_fill.append(
                "verify the management addresses: they are Ansible's, taken where they are near the VIP"
            )
        elif target or address(host):
            own["address"] = target or host
        if "storage" in roles[host]:
            entry["disks"] = {"d0": {"device": FILL_IN}}
        draft.section("hosts")[name] = entry | ({"ssh": own} if own else {})
    if own_ceph:
        draft.to_fill.append("the role storage and `disks` on three hosts or more: images and volumes are in Ceph")
    draft.to_fill.append("a `bmc` for each controller and compute host, for fencing; `racks`, `feeds` and `switches`")
    return names


def address(text: str | None) -> IPv4Interface | None:
    """An IPv4 address, with or without a prefix length."""
    with suppress(ValueError):
        return IPv4Interface(text or "")
    return None


def _ssh(variables: Variables, host: str) -> dict[str, str | None]:
    return {key: variables.get(new, host) or variables.get(old, host) for key, (new, old) in _SSH.items()}


def _near_vip(variables: Variables, target: str) -> bool:
    """Whether the address is in the VIP's subnet, which is taken for a /24 unless the VIP has a prefix length."""
    vip = address(variables.get("kolla_internal_vip_address"))
    if vip is None or "/" in target or not address(target):
        return False
    subnet = vip.network if vip.network.prefixlen < 32 else vip.network.supernet(new_prefix=24)
    return IPv4Address(target) in subnet


def _name(draft: Draft, host: str) -> str:
    name = re.sub(r"[^a-z0-9.-]", "-", host.lower())
    if not name[0].isalpha() or name == "localhost":
        name = f"host-{name.replace('.', '-')}"
    while name in draft.section("hosts"):
        name = f"other-{name}"
    if name != host:
        draft.to_fill.append(f"the host name of {host}, which is called {name} here")
    return name
