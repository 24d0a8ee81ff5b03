"""Cross-field validation of the public VIP: `vip` outside the management network, `public_vip` and `vip6`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from typing import TypeVar

from fournines.model.spec.document import Entry, Mapping, Node, at, entries, text, words
from fournines.model.spec.problems import Problem

_MANAGEMENT = "management"
T = TypeVar("T")


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """`addresses` checks that each network's `vip` is inside its subnet, and is neither a gateway nor a host's."""
    networks = {name: entry.value for name, entry in entries(at(root, "networks")).items()}
    home, first = _MANAGEMENT, ""
    for name, node in networks.items():
        if name != _MANAGEMENT and (misplaced := _entry(node, "public_vip")):
            message = f"networks.{name}.public_vip: only the management network has this key; write `vip` here"
            yield Problem(misplaced.key, message, code="FILE-MISPLACED-KEY")
        key = "public_vip" if name == _MANAGEMENT else "vip"
        if (entry := _entry(node, key)) is None:
            continue
        where = f"networks.{name}.{key}"
        if first:
            message = f"{where}: a cloud has one public VIP, and {first} is already that; remove one of the two"
            yield Problem(entry.key, message, code="FILE-MISPLACED-KEY")
            continue
        home, first = name, where
        if name == _MANAGEMENT:
            yield from _beside_internal(root, node, entry, where, lab)
        else:
            yield from _outside_floating_range(node, entry, where)
            yield from _controllers(root, name, node)
    for name, node in networks.items():
        if entry := _entry(node, "vip6"):
            yield from _ipv6(name, node, entry, home, lab)


def _beside_internal(root: Mapping, network: Node, entry: Entry, where: str, lab: bool) -> Iterator[Problem]:
    address, cidr = _value(IPv4Address, entry.value), _value(IPv4Network, at(network, "cidr"))
    if address is None or cidr is None:
        return
    mark = entry.value.mark
    if address not in cidr or address in (cidr.network_address, cidr.broadcast_address):
        message = f"{where}: {address} is not a host address of {cidr}; for another network, write `vip` there"
        yield Problem(mark, message, code="FILE-BAD-ADDRESS")
        return
    taken = {
        _value(IPv4Address, at(host, "networks", _MANAGEMENT)): f"the management address of {name}"
        for name, (_, host) in entries(at(root, "hosts")).items()
    }
    taken[_value(IPv4Address, at(network, "gateway")) or (cidr[1] if lab else None)] = "the gateway"
    taken[_value(IPv4Address, at(network, "vip"))] = "the internal VIP"
    if address in taken:
        message = f"{where}: {address} is already {taken[address]}; choose a free address"
        yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")


def _outside_floating_range(network: Node, entry: Entry, where: str) -> Iterator[Problem]:
    address = _value(IPv4Address, entry.value)
    ends = [end for word, _ in words(at(network, "floating")) if (end := _parsed(IPv4Address, word))]
    if address and len(ends) == 2 and ends[0] <= address <= ends[1]:
        message = f"{where}: {address} is inside the floating IP range; choose one outside {ends[0]} to {ends[1]}"
        yield Problem(entry.value.mark, message, code="FILE-ADDRESS-CONFLICT")


def _controllers(root: Mapping, name: str, network: Node) -> Iterator[Problem]:
    """Any controller may hold the VIP, and finds the interface for it by its own address."""
    cidr = _value(IPv4Network, at(network, "cidr"))
    racks = [_value(IPv4Network, at(rack, "cidr")) for _, rack in entries(at(network, "racks")).values()]
    for host, (_, node) in entries(at(root, "hosts")).items():
        on = _entry(node, "networks")
        if on is None or "control" not in (word for word, _ in words(at(node, "roles"))):
            continue
        where = f"hosts.{host}.networks"
        if (own := _entry(on.value, name)) is None:
            message = f"{where}: a controller needs an address on the network of the public VIP; add `{name}: ADDRESS`"
            yield Problem(on.key, message, code="FILE-MISSING-KEY")
        elif (address := _value(IPv4Address, own.value)) and any(rack and address in rack for rack in racks):
            message = f"{where}.{name}: the public VIP cannot move to a rack's subnet; choose an address in {cidr}"
            yield Problem(own.value.mark, message, code="FILE-BAD-ADDRESS")


def _ipv6(name: str, network: Node, entry: Entry, home: str, lab: bool) -> Iterator[Problem]:
    """`home`: the network with the IPv4 address of the public endpoints."""
    where, mark = f"networks.{name}.vip6", entry.value.mark
    if name != home:
        message = f"{where}: the public endpoints are on the {home} network; move vip6 there, or the public VIP here"
        yield Problem(entry.key, message, code="FILE-MISPLACED-KEY")
        return
    if _entry(network, "cidr6") is None:
        message = f"{where} needs networks.{name}.cidr6, the network's IPv6 prefix, such as 2001:db8::/64"
        yield Problem(entry.key, message, code="FILE-MISSING-KEY")
    address, cidr = _value(IPv6Address, entry.value), _value(IPv6Network, at(network, "cidr6"))
    if address is None or cidr is None:
        return
    gateway = _value(IPv6Address, at(network, "gateway6"))
    if address not in cidr or address == cidr.network_address:
        yield Problem(mark, f"{where}: {address} is not a host address of {cidr}", code="FILE-BAD-ADDRESS")
    elif address.scope_id or address.is_link_local or address.is_multicast or address.ipv4_mapped:
        yield Problem(mark, f"{where}: write a global unicast address, without a zone", code="FILE-BAD-ADDRESS")
    elif address == (gateway or (cidr[1] if lab else None)):
        message = f"{where}: {address} is already the gateway; choose a free address"
        yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")


def _entry(node: Node, key: str) -> Entry | None:
    """None also for a key without a value."""
    entry = entries(node).get(key)
    return None if entry is None or entry.empty else entry


def _value(kind: Callable[[str], T], node: Node | None) -> T | None:
    return _parsed(kind, text(node) or "")


def _parsed(kind: Callable[[str], T], word: str) -> T | None:
    """None for an invalid value, which the models report."""
    try:
        return kind(word)
    except ValueError:
        return None
