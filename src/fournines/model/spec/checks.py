"""Cross-field validation of a cloud file.

The checks read the document, not the models, so that one invalid field does not hide problems elsewhere. They skip
values of the wrong type, which the models report.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Address, IPv4Network
from typing import get_args

from fournines.model.spec.document import Mapping, Node, at, entries, text, words
from fournines.model.spec.fields import NetworkName
from fournines.model.spec.model import Bmc
from fournines.model.spec.problems import Mark, Problem, show

MAX_LAB_DISK_GIGABYTES = 64
MAX_LAB_HOST_NAME = 15
"""A network interface is named after each lab host, and the kernel allows 15 characters."""


def check(root: Mapping) -> Iterator[Problem]:
    """Every cross-field problem of a document whose ranges are expanded."""
    lab = text(at(root, "provider", "kind")) in (None, "lab")
    yield from _domains(root)
    yield from _networks(root, lab)
    yield from _addresses(root, lab)
    yield from _bmc_and_ssh(root, lab)
    yield from _disks(root, lab)


def _domains(root: Mapping) -> Iterator[Problem]:
    """Feeds, switches and racks that are named but not declared."""
    declared = {section: [word for word, _ in words(at(root, section))] for section in ("feeds", "switches")}
    racks = entries(at(root, "racks"))
    for section in ("racks", "hosts"):
        for name, (_, node) in entries(at(root, section)).items():
            fields = entries(node)
            for kind, noun in (("feeds", "feed"), ("switches", "switch")):
                if kind in fields:
                    for word, mark in words(fields[kind].value):
                        if word not in declared[kind]:
                            yield _unknown(mark, f"{section}.{name}.{kind}", noun, word, declared[kind], kind)
            for kind, noun in (("feeds", "feed"), ("switches", "switch")):
                for word, mark in words(at(node, "bmc", kind)):
                    if word not in declared[kind]:
                        yield _unknown(mark, f"{section}.{name}.bmc.{kind}", noun, word, declared[kind], kind)
            if section == "hosts" and "rack" in fields:
                for word, mark in words(fields["rack"].value):
                    if word not in racks:
                        yield _unknown(mark, f"hosts.{name}.rack", "rack", word, list(racks), "racks")


def _unknown(mark: Mark, where: str, noun: str, word: str, known: Sequence[str], section: str) -> Problem:
    hint = "" if known else f"; none is declared under `{section}`"
    return Problem(mark, f"{where}: unknown {noun} {show(word)}{hint}", word, known, code="FILE-UNKNOWN-NAME")


def _networks(root: Mapping, lab: bool) -> Iterator[Problem]:
    """The management network and its VIP exist, subnets do not overlap, and each network's addresses are inside it."""
    networks = entries(at(root, "networks"))
    if networks and "management" not in networks:
        yield Problem(root.entries["networks"].key, "networks.management is required", code="FILE-MISSING-KEY")
    subnets: dict[str, IPv4Network] = {}
    for name, (key, node) in networks.items():
        where = f"networks.{name}"
        fields = entries(node)
        vip = fields.get("vip")
        if name == "management" and isinstance(node, Mapping) and (vip is None or vip.empty):
            yield Problem(key, f"{where}.vip is required: the address of the API", code="FILE-MISSING-KEY")
        if name in get_args(NetworkName) and name != "management" and vip and not vip.empty:
            yield Problem(vip.key, f"{where}.vip: only the management network has a vip", code="FILE-MISPLACED-KEY")
        cidr = _cidr(node)
        if cidr is None:
            continue
        for other, subnet in subnets.items():
            if cidr.overlaps(subnet):
                message = f"{where}.cidr: {cidr} overlaps {subnet}, the {other} network"
                yield Problem(fields["cidr"].value.mark, message, code="FILE-ADDRESS-CONFLICT")
        subnets[name] = cidr
        if name != "external" and (floating := fields.get("floating")) and not floating.empty:
            message = f"{where}.floating: only the external network has floating IPs"
            yield Problem(floating.key, message, code="FILE-MISPLACED-KEY")
        for field in ("vip", "gateway", "floating"):
            for word, mark in words(at(node, field)):
                if address := _ip(word):
                    yield from _inside(mark, f"{where}.{field}", address, name, cidr)
                    if field == "gateway" and _in_floating_range(node, address):
                        message = f"{where}.gateway: {address} is inside the floating IP range"
                        yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")
                    if field == "vip" and address == _gateway(node, lab):
                        message = f"{where}.vip: {address} is the gateway of the network"
                        yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")


def _addresses(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Each host is on the management network, uses only declared networks, and has unique addresses."""
    networks_node = at(root, "networks")
    networks = entries(networks_node)
    cidrs = {name: _cidr(node) for name, (_, node) in networks.items()}
    taken: dict[IPv4Address, str] = {}
    for name, (_, node) in networks.items():
        if gateway := _gateway(node, lab):
            taken[gateway] = f"the gateway of the {name} network"
        if vip := _ip(text(at(node, "vip"))):
            taken[vip] = f"the vip of the {name} network"
    for host, (key, node) in entries(at(root, "hosts")).items():
        if lab and len(host) > MAX_LAB_HOST_NAME:
            limit = f"hosts.{host[:40]}: a lab host's name has at most {MAX_LAB_HOST_NAME} characters"
            yield Problem(key, f"{limit}, the limit for network interface names", code="FILE-BAD-VALUE")
        on = entries(node).get("networks")
        if on and isinstance(on.value, Mapping) and "management" not in on.value.entries:
            yield Problem(on.key, f"hosts.{host}.networks.management is required", code="FILE-MISSING-KEY")
        for network, (network_key, value) in entries(on.value if on else None).items():
            where = f"hosts.{host}.networks.{network}"
            if network not in get_args(NetworkName):
                continue
            if networks and network not in networks:
                message = f"{where}: the network is not declared under `networks`"
                yield Problem(network_key, message, code="FILE-UNKNOWN-NAME")
            for word, mark in words(value):
                if (address := _ip(word)) is None:
                    continue
                if (cidr := cidrs.get(network)) is not None:
                    yield from _inside(mark, where, address, network, cidr)
                if _in_floating_range(at(networks_node, network), address):
                    message = f"{where}: {address} is inside the floating IP range"
                    yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")
                if address in taken:
                    yield Problem(mark, f"{where}: {address} is already {taken[address]}", code="FILE-ADDRESS-CONFLICT")
                taken.setdefault(address, f"the {network} address of {host}")


def _inside(mark: Mark, where: str, address: IPv4Address, name: str, cidr: IPv4Network) -> Iterator[Problem]:
    if address not in cidr:
        yield Problem(mark, f"{where}: {address} is outside {cidr}, the {name} network", code="FILE-BAD-ADDRESS")
    elif address in (cidr.network_address, cidr.broadcast_address):
        yield Problem(mark, f"{where}: {address} is not a host address of {cidr}", code="FILE-BAD-ADDRESS")


def _bmc_and_ssh(root: Mapping, lab: bool) -> Iterator[Problem]:
    """`bmc` and `ssh` need the ssh provider, and no two hosts may share one: fencing would kill the wrong machine."""
    bmcs: dict[tuple[str | None, ...], str] = {}
    machines: dict[tuple[str | None, ...], str] = {}
    for host, (key, node) in entries(at(root, "hosts")).items():
        fields = entries(node)
        for field in ("bmc", "ssh"):
            if lab and field in fields and not fields[field].empty:
                message = f"hosts.{host}.{field}: only with `provider: {{kind: ssh}}`; a lab provides its own"
                yield Problem(fields[field].key, message, code="FILE-MISPLACED-KEY")
        bmc = (
            (text(at(node, "bmc", "address")) or "").lower(),
            text(at(node, "bmc", "port")) or str(Bmc.model_fields["port"].default),
            text(at(node, "bmc", "system")),
        )
        if bmc[0] and bmc[2] and bmcs.setdefault(bmc, host) != host:
            message = f"hosts.{host}.bmc: is already the BMC of {bmcs[bmc]}"
            yield Problem(fields["bmc"].key, message, code="FILE-DUPLICATE-DEVICE")
        if lab:
            continue
        ssh = tuple(
            text(at(node, "ssh", field)) or text(fallback)
            for field, fallback in (
                ("address", at(node, "networks", "management")),
                ("port", at(root, "provider", "port")),
            )
        )
        other = machines.setdefault(ssh, host)
        # `_addresses` already reports duplicate management addresses.
        if ssh[0] and other != host and ("ssh" in fields or at(root, "hosts", other, "ssh")):
            mark = fields["ssh"].key if "ssh" in fields else key
            message = f"hosts.{host}.ssh: {ssh[0]} is already the SSH address of {other}"
            yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")


def _disks(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Exactly the storage hosts have disks, each disk uses its provider's keys, and no device is used twice."""
    for host, (key, node) in entries(at(root, "hosts")).items():
        fields = entries(node)
        roles = [word for word, _ in words(at(node, "roles"))]
        disks = entries(at(node, "disks"))
        # The models report a `disks` that is not a mapping.
        malformed = "disks" in fields and not fields["disks"].empty and not isinstance(fields["disks"].value, Mapping)
        if "storage" in roles and not disks and not malformed:
            example = "{a: {}, b: {}}" if lab else "{a: {device: /dev/disk/by-id/...}}"
            message = f"hosts.{host}: the role storage needs disks, such as `disks: {example}`"
            yield Problem(key, message, code="FILE-MISSING-KEY")
        if disks and roles and "storage" not in roles:
            message = f"hosts.{host}.disks: only hosts with the role storage have disks"
            yield Problem(fields["disks"].key, message, code="FILE-MISPLACED-KEY")
        taken: dict[str, str] = {}
        for name, (disk_key, disk) in disks.items():
            where, disk_fields = f"hosts.{host}.disks.{name}", entries(disk)
            for field in ("device", "serial", "db") if lab else ("db_gigabytes",):
                if field in disk_fields and not disk_fields[field].empty:
                    other = "on real hosts (`provider: {kind: ssh}`)" if lab else "in a lab"
                    yield Problem(disk_fields[field].key, f"{where}.{field}: only {other}", code="FILE-MISPLACED-KEY")
            if lab:
                for word, mark in words(at(disk, "gigabytes")):
                    if word.isascii() and word.isdecimal() and len(word) < 9 and int(word) > MAX_LAB_DISK_GIGABYTES:
                        message = f"{where}.gigabytes: {word} exceeds the lab limit of {MAX_LAB_DISK_GIGABYTES}"
                        yield Problem(mark, message, code="FILE-BAD-VALUE")
                continue
            if "device" not in disk_fields or disk_fields["device"].empty:
                message = f"{where}.device is required: the disk's path on {host}"
                yield Problem(disk_key, message, code="FILE-MISSING-KEY")
            for field in ("device", "db"):
                for word, mark in words(at(disk, field)):
                    if word in taken:
                        message = f"{where}.{field}: {show(word)} is already {taken[word]}"
                        yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")
                    taken.setdefault(word, f"{where}.{field}")


def _ip(word: str | None) -> IPv4Address | None:
    try:
        return IPv4Address(word or "")
    except ValueError:
        return None


def _cidr(network: Node) -> IPv4Network | None:
    try:
        return IPv4Network(text(at(network, "cidr")) or "")
    except ValueError:
        return None


def _in_floating_range(network: Node | None, address: IPv4Address) -> bool:
    """Whether the address is inside the network's floating IP range."""
    ends = [_ip(word) for word, _ in words(at(network, "floating"))]
    first, last = ends if len(ends) == 2 else (None, None)
    return first is not None and last is not None and first <= address <= last


def _gateway(network: Node, lab: bool) -> IPv4Address | None:
    if word := text(at(network, "gateway")):
        return _ip(word)
    cidr = _cidr(network)
    return cidr.network_address + 1 if lab and cidr else None
