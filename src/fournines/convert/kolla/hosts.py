"""The inventory's hosts, with their roles and SSH settings."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Interface
from itertools import count
from typing import Any

from fournines.convert.draft import Draft
from fournines.convert.kolla.variables import Variables
from fournines.model.spec.placeholders import FILL_IN
from fournines.services.ceph.options import CephOptions

_SSH = {
    "user": ("ansible_user", "ansible_ssh_user"),
    "port": ("ansible_port", "ansible_ssh_port"),
    "key": ("ansible_private_key_file", "ansible_ssh_private_key_file"),
}
_SSH_DEFAULTS = {"user": "root", "port": "22", "key": FILL_IN}
_REPLICAS = CephOptions().size
_PLACEMENT = {
    **dict.fromkeys(("mariadb", "rabbitmq", "memcached", "etcd", "keystone", "glance-api", "nova-api"), "control"),
    **dict.fromkeys(
        ("loadbalancer", "haproxy", "horizon", "neutron-server", "cinder-volume", "ovn-database"), "control"
    ),
    **dict.fromkeys(("neutron-l3-agent", "neutron-dhcp-agent", "ovn-controller-network"), "network"),
}
"""Group of kolla-ansible -> the role that runs its daemons here."""


def convert(draft: Draft, variables: Variables, *, own_ceph: bool) -> dict[str, str]:
    """Returns inventory name -> name in the cloud file, for the hosts that have a role."""
    roles = _roles(draft, variables, own_ceph=own_ceph)
    names = _names(draft, list(roles))
    vip = address(variables.get("kolla_internal_vip_address"))
    ssh = {host: _ssh(variables, host) for host in roles}
    common = {key: Counter(each[key] for each in ssh.values()).most_common(1)[0][0] for key in _SSH}
    draft.section("provider").update({"kind": "ssh"} | {key: value for key, value in common.items() if value})
    draft.origins |= {("provider", key): [_SSH[key][0]] for key in _SSH}
    for host, name in names.items():
        entry: dict[str, Any] = {"roles": roles[host], "networks": {"management": FILL_IN}}
        own = {key: value or _SSH_DEFAULTS[key] for key, value in ssh[host].items() if value != common[key]}
        target = variables.on(host, "ansible_ssh_host") or variables.on(host, "ansible_host")
        if _near_vip(vip, target or host):
            entry["networks"]["management"] = target or host
            draft.to_fill.append(
                "verify the management addresses: they are Ansible's, taken where they are near the VIP"
            )
        elif target or address(host):
            own["address"] = target or host
        if "storage" in roles[host]:
            entry["disks"] = {"d0": {"device": FILL_IN}}
        draft.section("hosts")[name] = entry | ({"ssh": own} if own else {})
        draft.origins |= {("hosts", name, "ssh", key): [_SSH.get(key, ["ansible_host"])[0]] for key in own}
        draft.origins["hosts", name, "networks", "management"] = ["ansible_host"]
    if own_ceph:
        if len(roles) < _REPLICAS:
            draft.to_fill.append(f"more hosts, or an external Ceph: `nines check` wants {_REPLICAS} storage hosts")
        draft.to_fill.append("the role storage and `disks` on three hosts or more: images and volumes are in Ceph")
    draft.to_fill.append("a `bmc` for each controller and compute host, for fencing; `racks`, `feeds` and `switches`")
    return names


def address(text: str | None) -> IPv4Interface | None:
    """An IPv4 address, with or without a prefix length."""
    with suppress(ValueError):
        return IPv4Interface(text or "")
    return None


def _ssh(variables: Variables, host: str) -> dict[str, str | None]:
    """The SSH plugin's own variable wins over the general one."""
    return {key: variables.on(host, own) or variables.on(host, general) for key, (general, own) in _SSH.items()}


def _near_vip(vip: IPv4Interface | None, target: str) -> bool:
    """Whether the address is in the VIP's subnet, which is taken for a /24 unless the VIP has a prefix length."""
    if vip is None or "/" in target or not address(target):
        return False
    subnet = vip.network if vip.network.prefixlen < 32 else vip.network.supernet(new_prefix=24)
    return IPv4Address(target) in subnet


def _roles(draft: Draft, variables: Variables, *, own_ceph: bool) -> dict[str, list[str]]:
    inventory = variables.inventory
    # In kolla-ansible, `storage` hosts run Cinder's daemons. With an existing Ceph they have no counterpart.
    wanted = ("control", "network", "compute", *(["storage"] if own_ceph else []))
    roles: dict[str, list[str]] = {host: [] for host in inventory.hosts}
    for role in wanted:
        members = variables.members(role)
        if role == "storage" and len(members) < _REPLICAS:
            candidates = (*members, *variables.members("control"), *(host for host in roles if roles[host]))
            if added := list(dict.fromkeys(candidates))[len(members) : _REPLICAS]:
                members = [*members, *added]
                draft.differences.append(f"the group storage is too small for Ceph, so it also has {', '.join(added)}")
        elif role == "network" and not members:
            members = variables.members("control")
            draft.differences.append(f"the group {role} is empty, so the controllers have that role")
        for host in members:
            roles[host].append(role)
    deploying = {*inventory.with_ancestors({"deployment"} & inventory.parents.keys()), "bifrost"}
    deployers = {host for host in variables.members("deployment") if "monitoring" not in inventory.groups_of(host)}
    if others := [host for host in roles if not roles[host] and host not in deployers]:
        draft.dropped.append(f"hosts in none of the groups {', '.join(wanted)}: {', '.join(others)}")
    direct = {group for groups in inventory.listed_in.values() for group in groups} - {"all", "ungrouped", *deploying}
    if idle := sorted(group for group in direct if not {*wanted} & {*inventory.with_ancestors({group})}):
        draft.dropped.append(f"groups that give their hosts no role: {', '.join(idle)}")
    for group, role in _PLACEMENT.items():
        if variables.members(group) not in ([], variables.members(role)):
            draft.differences.append(f"the group {group}: its daemons run on the hosts with the role {role}")
    return {host: own for host, own in roles.items() if own}


def _names(draft: Draft, hosts: list[str]) -> dict[str, str]:
    """Valid names that differ before the first dot."""
    names: dict[str, str] = {}
    taken: set[str] = set()
    for number, host in enumerate(hosts, start=1):
        name = host.lower().replace("_", "-")
        if not name[0].isalpha() or name.partition(".")[0] == "localhost":
            name = f"host-{name.replace('.', '-')}"
        short, *domain = filter(None, (label[:63].strip("-") for label in name[:190].split(".")))
        stem, suffixes = short[:50], count(number)
        while short in taken:
            short = f"{stem}-{next(suffixes)}"
        taken.add(short)
        names[host] = ".".join((short, *domain))
        if names[host] != host.lower():
            draft.to_fill.append(f"the host name of {host}, which is called {names[host]} here")
        elif names[host] != host:
            draft.differences.append("host names are in lower case, and the kernel's must be too: see `hostnamectl`")
    return names
