"""Cross-field validation of the networks and the hosts' addresses."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network
from typing import get_args

from fournines.model.spec.document import Mapping, Node, at, entries, text, words
from fournines.model.spec.fields import (
    NetworkName,
)
from fournines.model.spec.problems import Mark, Problem

MAX_LAB_HOST_NAME = 15
"""A network interface is named after each lab host, and the kernel allows 15 characters."""


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Every problem of the networks and of the hosts' addresses on them."""
    yield from _networks(root, lab)
    yield from _addresses(root, lab)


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
