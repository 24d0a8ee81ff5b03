"""Reads addresses and subnets from the document. A value that does not parse is None: the models report it."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network

from fournines.model.spec.document import Node, at, text


def ipv4(word: str | None) -> IPv4Address | None:
    try:
        return IPv4Address(word or "")
    except ValueError:
        return None


def ipv6(word: str | None) -> IPv6Address | None:
    try:
        return IPv6Address(word or "")
    except ValueError:
        return None


def cidr_of(subnet: Node | None) -> IPv4Network | None:
    """The `cidr` of a network, or of a rack's subnet."""
    try:
        return IPv4Network(text(at(subnet, "cidr")) or "")
    except ValueError:
        return None


def cidr6_of(network: Node | None) -> IPv6Network | None:
    try:
        return IPv6Network(text(at(network, "cidr6")) or "")
    except ValueError:
        return None


def gateway_of(subnet: Node | None, lab: bool) -> IPv4Address | None:
    """The `gateway` of a network or of a rack's subnet, or a lab's default."""
    if word := text(at(subnet, "gateway")):
        return ipv4(word)
    cidr = cidr_of(subnet)
    return cidr[1] if lab and cidr and cidr.num_addresses > 1 else None


def rack_subnet(network: Node | None, host: Node | None) -> Node | None:
    """The entry of the host's rack under the network's `racks`; None if the host belongs in the main subnet."""
    return at(network, "racks", text(at(host, "rack")) or "")
