"""Accepts an address as `ip address` prints it: `198.51.100.10/26` means 198.51.100.10, if its subnet is a /26."""

from __future__ import annotations

from collections.abc import Callable
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_interface

from fournines.model.spec.document import Entry, Mapping, Node, Scalar, Sequence, at
from fournines.model.spec.problems import Problem, show
from fournines.model.spec.subnets import cidr6_of, cidr_of, rack_subnet

_IPV4_KEYS = ("vip", "public_vip", "gateway", "floating", "pool")
_IPV6_KEYS = ("vip6", "gateway6")


def strip_prefixes(root: Mapping) -> tuple[Mapping, list[Problem]]:
    """The document with every address bare, and the wrong prefix lengths. Its ranges are expanded already."""
    problems: list[Problem] = []

    def bare(node: Node, where: str, cidr: IPv4Network | IPv6Network | None) -> Node:
        if isinstance(node, Sequence):
            return Sequence(tuple(bare(item, where, cidr) for item in node.items), node.mark)
        if not isinstance(node, Scalar) or not node.text or "/" not in node.text:
            return node
        word = node.text.partition("/")[0]
        try:
            address = ip_address(word)
        except ValueError:
            return node
        # An address outside the subnet has its own message.
        if cidr and address in cidr and _prefix_length(node.text) != cidr.prefixlen:
            message = f"{where}: {show(node.text)} has another prefix length than its subnet {cidr}"
            problems.append(
                Problem(node.mark, f"{message}; write {word}, or correct the cidr", code="FILE-BAD-ADDRESS")
            )
        return Scalar(word, node.mark)

    def subnet(node: Node, where: str) -> Node:
        def field(key: str, value: Node) -> Node:
            if key == "racks":
                return _mapped(value, lambda rack, own: subnet(own, f"{where}.racks.{rack}"))
            if key in _IPV4_KEYS or key in _IPV6_KEYS:
                return bare(value, f"{where}.{key}", cidr_of(node) if key in _IPV4_KEYS else cidr6_of(node))
            return value

        return _mapped(node, field)

    def host(name: str, node: Node) -> Node:
        def address(key: str, value: Node) -> Node:
            network = at(root, "networks", key)
            return bare(value, f"hosts.{name}.networks.{key}", cidr_of(rack_subnet(network, node) or network))

        return _mapped(node, lambda key, value: _mapped(value, address) if key == "networks" else value)

    def section(key: str, node: Node) -> Node:
        if key in ("networks", "provider_networks"):
            return _mapped(node, lambda name, network: subnet(network, f"{key}.{name}"))
        return _mapped(node, host) if key == "hosts" else node

    sections = {key: Entry(mark, section(key, value)) for key, (mark, value) in root.entries.items()}
    return Mapping(sections, root.mark), problems


def _mapped(node: Node, change: Callable[[str, Node], Node]) -> Node:
    """A mapping with `change` applied to each key and value; any other node as it is."""
    if not isinstance(node, Mapping):
        return node
    return Mapping({key: Entry(mark, change(key, value)) for key, (mark, value) in node.entries.items()}, node.mark)


def _prefix_length(text: str) -> int | None:
    try:
        return ip_interface(text).network.prefixlen
    except ValueError:
        return None
