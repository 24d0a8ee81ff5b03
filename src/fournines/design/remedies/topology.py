"""Proposes changes to hosts, failure domains and replication. A rule proposes nothing if the design follows it."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import partial
from ipaddress import IPv4Address
from itertools import chain, count, islice
from typing import Any, Literal, get_args

from fournines.design.checks import Design
from fournines.design.checks._formatting import listed
from fournines.design.remedies.change import Change
from fournines.model.cloud import Cloud, Host, Role
from fournines.services import catalogue, service_as
from fournines.services.protocols import Replicated

File = Mapping[str, Any]
"""The cloud file as plain data, with ranges expanded."""
Rule = Callable[[Cloud, File], Change | None]

_ROLES: tuple[Role, ...] = tuple(role for role in get_args(Role) if role != "cell")
"""Each cell is a quorum of its own, which the quorum check reviews."""
_RACKS = 3
"""The fewest racks in which a majority survives the loss of any one."""


def _add_hosts(role: Role, cloud: Cloud, file: File) -> Change | None:
    """Up to the next number that tolerates one more failure."""
    peers = cloud.having(role)
    steps = {"control": (3, 5), "storage": (3,)}.get(role, (2, 3))
    missing = next((step - len(peers) for step in steps if step > len(peers)), 0)
    if not peers or not missing:
        return None
    model = peers[-1]
    addresses = {name: [*islice(_free(cloud, name, own), missing)] for name, own in model.addresses.items()}
    if any(len(free) < missing for free in addresses.values()):
        return None
    usable = [rack for rack in file.get("racks") or () if _same_subnets(cloud, rack, model.rack)]
    racks = [host.rack for host in peers]
    edits: list[str] = []
    for name in islice(_names(role, file["hosts"]), missing):
        entry: dict[str, Any] = {"roles": [role], "networks": {n: str(free.pop(0)) for n, free in addresses.items()}}
        if usable:
            entry["rack"] = min(usable, key=racks.count)
            racks.append(entry["rack"])
        if role == "compute" and model.cell:
            entry["cell"] = model.cell
        if role == "storage":
            entry["disks"] = file["hosts"][model.name]["disks"]
        if bmc := file["hosts"][model.name].get("bmc"):
            entry["bmc"] = {**bmc, "address": f"{name}-bmc.invalid"}
        edits.append(_set(f"hosts.{name}", entry))
    what = f"add a {role} host" if missing == 1 else f"add {missing} {role} hosts"
    where = f" in {listed(map(str, racks[len(peers) :]))}" if usable else ""
    return Change("host", what + where, tuple(edits))


def _free(cloud: Cloud, name: str, near: IPv4Address) -> Iterator[IPv4Address]:
    network = cloud.networks[name]
    subnet, pool = network.subnet_of(near), network.floating
    used = {subnet.gateway, network.vip, *(host.addresses.get(name) for host in cloud.hosts)}
    above = range(int(near), int(subnet.cidr.broadcast_address))
    below = range(int(near), int(subnet.cidr.network_address), -1)
    for address in map(IPv4Address, chain(above, below)):
        if address not in used and not (pool and pool[0] <= address <= pool[1]):
            yield address


def _same_subnets(cloud: Cloud, one: str | None, other: str | None) -> bool:
    return all(each.racks.get(one or "") == each.racks.get(other or "") for each in cloud.networks.values())


def _spread(cloud: Cloud, file: File) -> Change | None:
    """Move hosts out of a rack that holds half of a role's voters or replicas, or all its other hosts."""
    declared: File = file.get("racks") or {}
    place = {host.name: host.rack for host in cloud.hosts if host.rack}
    added: dict[str, Any] = {}
    moved: dict[str, str] = {}
    for role in _ROLES:
        peers = [host.name for host in cloud.having(role) if host.name in place]
        most = max(1, (len(peers) - 1) // 2 if role in ("control", "storage") else len(peers) - 1)
        if all(number <= most for number in Counter(place[name] for name in peers).values()):
            continue
        for name in reversed(peers):
            held = Counter(place[each] for each in peers)
            racks = [rack for rack in (*declared, *added) if _same_subnets(cloud, rack, place[name])]
            if len(racks) < _RACKS and _same_subnets(cloud, None, place[name]):
                racks.append(next(_names("rack", [*declared, *added])))
            target = min(racks, key=held.__getitem__)
            if held[place[name]] > held[target] + 1:
                if target not in declared:
                    added.setdefault(target, declared.get(place[name]) or {})
                place[name] = moved[name] = target
    if not moved:
        return None
    moves = (
        f"{listed((name for name in place if moved.get(name) == rack), most=8)} to {rack}"
        for rack in dict.fromkeys(moved.values())
    )
    edits = [_set(f"racks.{name}", rack) for name, rack in added.items()]
    edits += [_set(f"hosts.{name}.rack", rack) for name, rack in moved.items()]
    return Change("rack", f"move {'; '.join(moves)}", tuple(edits))


def _second(kind: Literal["feed", "switch"], cloud: Cloud, file: File) -> Change | None:
    key = "feeds" if kind == "feed" else "switches"
    single = [host for host in cloud.hosts if len(getattr(host, key)) == 1]
    if not single:
        return None
    names = [*dict.fromkeys(name for host in cloud.hosts for name in getattr(host, key))]
    edits: list[str] = []
    if len(names) == 1:
        declared = [file[key]] if isinstance(file[key], str) else file[key]
        names.append(next(_names(kind, declared)))
        edits.append(_set(key, [*declared, names[-1]]))
    owners: list[str] = []
    for host in single:
        (own,) = getattr(host, key)
        section, owner = ("hosts", host.name) if file["hosts"][host.name].get(key) else ("racks", str(host.rack))
        owners.append(owner)
        edits.append(_set(f"{section}.{owner}.{key}", [own, next(name for name in names if name != own)]))
    if kind == "switch" and cloud.profile.operator_hosts:
        edits += [f"networks.{name}.trunk=true" for name, each in cloud.networks.items() if not each.trunk]
    return Change(kind, f"connect {listed(owners)} to a second {kind}", tuple(dict.fromkeys(edits)))


def _fence(cloud: Cloud, _file: File) -> Change | None:
    fenced: Iterator[Host] = (
        host for each in cloud.services.values() if each.failover and each.failover.fenced for host in each.hosts
    )
    names = sorted({host.name for host in fenced if not host.bmc})
    bmc = {"system": "/redfish/v1/Systems/1", "username": "fence", "password_file": "/etc/fournines/bmc-password"}
    edits = tuple(_set(f"hosts.{name}.bmc", {"address": f"{name}-bmc.invalid", **bmc}) for name in names)
    return Change("bmc", f"add a BMC to {listed(names)}, for fencing", edits) if names else None


def _strategies(cloud: Cloud, file: File) -> Change | None:
    names = [
        name
        for name, each in cloud.services.items()
        if len(each.hosts) > 2 and each.strategy.moves and not catalogue()[name].strategies[0].moves
    ]
    edits = (
        f"services.{name}.{key}=" for name in names for key in ("strategy", "disk") if key in file["services"][name]
    )
    what = f"run {listed(names)} on all controllers at once, not active-backup"
    return Change("service", what, tuple(edits)) if names else None


def _replicas_by_rack(cloud: Cloud, _file: File) -> Change | None:
    if not (hosts := Design(cloud).hosts_of("ceph-osd")):
        return None
    spread = service_as(cloud, "ceph-osd", Replicated).spread(cloud)
    if spread.domain == "rack" or not (spread.copies or 1) <= len({host.rack for host in hosts}) < len(hosts):
        return None
    return Change("service", "place Ceph's replicas in different racks", ("services.ceph.failure_domain=rack",))


def _replica(cloud: Cloud, _file: File) -> Change | None:
    """Tolerate the loss of one more replica, and never write to fewer than two."""
    if not (hosts := Design(cloud).hosts_of("ceph-osd")):
        return None
    spread = service_as(cloud, "ceph-osd", Replicated).spread(cloud)
    size = max(spread.spare + 3, spread.copies or 1)
    if size > min(4, len({spread.domain_of(host) for host in hosts})):
        return None
    edits = f"services.ceph.size={size}", "services.ceph.min_size=2"
    return Change("service", f"let Ceph serve I/O with 2 of {size} replicas", edits)


def _names(stem: str, taken: Collection[str]) -> Iterator[str]:
    return (name for number in count(1) if (name := f"new-{stem}{number}") not in taken)


def _set(path: str, value: object) -> str:
    return f"{path}={value if isinstance(value, str) else json.dumps(value)}"


RULES: tuple[Rule, ...] = (
    *(partial(_add_hosts, role) for role in _ROLES),
    partial(_second, "feed"),
    partial(_second, "switch"),
    _spread,
    _strategies,
    _fence,
    _replicas_by_rack,
    _replica,
)
"""In the order of application: each rule sees the design that the chosen earlier ones leave."""
