"""Cross-field validation of the networks and the hosts' addresses."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network, IPv6Network
from typing import get_args

from fournines.model.networks import EXTERNAL, lab_router
from fournines.model.spec import anycast
from fournines.model.spec.document import Entry, Mapping, Node, at, entries, text, words
from fournines.model.spec.fields import NetworkName
from fournines.model.spec.problems import Mark, Problem, show
from fournines.model.spec.subnets import cidr6_of, cidr_of, gateway_of, ipv4, ipv6, rack_subnet

MAX_LAB_HOST_NAME = 15
"""A network interface is named after each lab host, and the kernel allows 15 characters."""
_UNROUTED = (EXTERNAL, "public")
"""Networks whose addresses move between hosts."""
_MIN_IPV6_MTU = 1280


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Every problem of the networks and of the hosts' addresses on them."""
    yield from _networks(root, lab)
    yield from _racks(root, lab)
    yield from _ipv6(root)
    yield from _addresses(root, lab)
    if lab:
        yield from _lab_devices(root)


def _subnets(root: Mapping) -> Iterator[tuple[str, str, Entry]]:
    """The key path, the name in messages and the entry of each network and of each rack's subnet."""
    for name, network in entries(at(root, "networks")).items():
        yield f"networks.{name}", f"the {name} network", network
        for rack, own in entries(at(network.value, "racks")).items():
            yield f"networks.{name}.racks.{rack}", f"the {name} subnet of rack {rack}", own


def _networks(root: Mapping, lab: bool) -> Iterator[Problem]:
    """The management network and its VIP exist, subnets do not overlap, and each subnet's addresses are inside it."""
    networks = entries(at(root, "networks"))
    if networks and "management" not in networks:
        yield Problem(root.entries["networks"].key, "networks.management is required", code="FILE-MISSING-KEY")
    subnets: dict[str, IPv4Network] = {}
    for where, label, (key, node) in _subnets(root):
        fields = entries(node)
        if where == "networks.management" and isinstance(node, Mapping) and not _given(node, "vip"):
            yield Problem(key, f"{where}.vip is required: the address of the API", code="FILE-MISSING-KEY")
        cidr = cidr_of(node)
        if cidr is None:
            continue
        for other, subnet in subnets.items():
            if cidr.overlaps(subnet):
                message = f"{where}.cidr: {cidr} overlaps {subnet}, {other}"
                yield Problem(fields["cidr"].value.mark, message, code="FILE-ADDRESS-CONFLICT")
        subnets[label] = cidr
        if where != "networks.external" and (floating := _given(node, "floating")):
            message = f"{where}.floating: only the external network has floating IPs"
            yield Problem(floating.key, message, code="FILE-MISPLACED-KEY")
        for field in ("gateway", "floating") if anycast.is_chosen(root) else ("vip", "gateway", "floating"):
            for word, mark in words(at(node, field)):
                if address := ipv4(word):
                    yield from _inside(mark, f"{where}.{field}", address, label, cidr)
                    if field == "gateway" and _in_floating_range(node, address):
                        message = f"{where}.gateway: {address} is inside the floating IP range"
                        yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")
                    if field == "vip" and address == gateway_of(node, lab):
                        message = f"{where}.vip: {address} is the gateway of the network"
                        yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")


def _racks(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Subnets belong to declared racks, on networks that can be routed, and each subnet has its router."""
    declared = list(entries(at(root, "racks")))
    for name, network in entries(at(root, "networks")).items():
        where, racks = f"networks.{name}", entries(at(network.value, "racks"))
        if not racks:
            continue
        if name in _UNROUTED:
            message = f"{where}.racks: addresses move between the hosts of this network, so it must be one subnet"
            key = entries(network.value)["racks"].key
            yield Problem(key, f"{message}; remove `racks`, and span its VLAN", code="FILE-MISPLACED-KEY")
            continue
        for rack, (key, _) in racks.items():
            if rack not in declared:
                hint = "" if declared else "; none is declared under `racks`"
                message = f"{where}.racks: unknown rack {show(rack)}{hint}"
                yield Problem(key, message, rack, declared, code="FILE-UNKNOWN-NAME")
        subnets = {where: network, **{f"{where}.racks.{rack}": own for rack, own in racks.items()}}
        for path, (key, node) in subnets.items():
            if not lab and isinstance(node, Mapping) and not _given(node, "gateway"):
                message = f"{path}.gateway is required: the router to the other subnets of the network"
                yield Problem(key, message, code="FILE-MISSING-KEY")
        for field in ("vip", "public_vip", "gateway"):
            for word, mark in words(at(network.value, field)):
                if lab and (cidr := cidr_of(network.value)) and ipv4(word) == lab_router(cidr):
                    message = f"{where}.{field}: {word} is the lab's router to the racks; choose another address"
                    yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")


def _ipv6(root: Mapping) -> Iterator[Problem]:
    """Each `cidr6` is a unicast prefix of its own that contains its gateway, on a network that can carry IPv6."""
    prefixes: dict[str, IPv6Network] = {}
    for name, (_, node) in entries(at(root, "networks")).items():
        where, prefix, gateway = f"networks.{name}", _given(node, "cidr6"), _given(node, "gateway6")
        if gateway and not prefix:
            yield Problem(gateway.key, f"{where}.cidr6 is required with gateway6", code="FILE-MISSING-KEY")
        if prefix is None or (cidr := cidr6_of(node)) is None:
            continue
        if not 32 <= cidr.prefixlen <= 126 or cidr.is_link_local or cidr.is_multicast or cidr.is_reserved:
            message = f"{where}.cidr6: must be a global or unique local prefix from /32 to /126, not {cidr}"
            yield Problem(prefix.value.mark, f"{message}; write one like 2001:db8:1::/64", code="FILE-BAD-VALUE")
            continue
        for other, taken in prefixes.items():
            if cidr.overlaps(taken):
                message = f"{where}.cidr6: {cidr} overlaps {taken}, the {other} network"
                yield Problem(prefix.value.mark, message, code="FILE-ADDRESS-CONFLICT")
        prefixes[name] = cidr
        for word, mark in words(at(node, "gateway6")):
            if (address := ipv6(word)) and (address not in cidr or address == cidr.network_address):
                message = (
                    f"{where}.gateway6: {address} is not a host address of {cidr}; write the router's address there"
                )
                yield Problem(mark, message, code="FILE-BAD-ADDRESS")
        for word, mark in words(at(node, "mtu")):
            if word.isdecimal() and len(word) < 5 and int(word) < _MIN_IPV6_MTU:
                message = f"{where}.mtu: IPv6 needs at least {_MIN_IPV6_MTU}; raise it, or remove cidr6"
                yield Problem(mark, message, code="FILE-BAD-VALUE")


def _addresses(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Each host is on the networks that it needs, uses only declared ones, and has unique addresses."""
    networks_node = at(root, "networks")
    networks = entries(networks_node)
    taken: dict[IPv4Address, str] = {}
    routed_vip = anycast.is_chosen(root)
    for _, label, (_, node) in _subnets(root):
        if lab and entries(at(node, "racks")) and (cidr := cidr_of(node)):
            taken[lab_router(cidr)] = "the lab's router to the racks"
        elif lab and routed_vip and _given(node, "vip") and (cidr := cidr_of(node)):
            taken[lab_router(cidr)] = "the lab's BGP router"
        if gateway := gateway_of(node, lab):
            taken[gateway] = f"the gateway of {label}"
        if vip := ipv4(text(at(node, "vip"))):
            taken[vip] = f"the vip of {label}"
    for host, (key, node) in entries(at(root, "hosts")).items():
        if lab and len(host) > MAX_LAB_HOST_NAME:
            limit = f"hosts.{host[:40]}: a lab host's name has at most {MAX_LAB_HOST_NAME} characters"
            yield Problem(key, f"{limit}, the limit for network interface names", code="FILE-BAD-VALUE")
        on = entries(node).get("networks")
        if on and isinstance(on.value, Mapping):
            if "management" not in on.value.entries:
                yield Problem(on.key, f"hosts.{host}.networks.management is required", code="FILE-MISSING-KEY")
            for name, role, why in (
                ("replication", "storage", "Ceph's OSDs replicate over it"),
                ("migration", "compute", "guests live-migrate over it"),
            ):
                if name in networks and role in _roles(node) and name not in on.value.entries:
                    yield Problem(on.key, f"hosts.{host}.networks.{name} is required: {why}", code="FILE-MISSING-KEY")
        for network, (network_key, value) in entries(on.value if on else None).items():
            where = f"hosts.{host}.networks.{network}"
            if network not in get_args(NetworkName):
                continue
            if networks and network not in networks:
                message = f"{where}: the network is not declared under `networks`"
                yield Problem(network_key, message, code="FILE-UNKNOWN-NAME")
            for word, mark in words(value):
                if (address := ipv4(word)) is None:
                    continue
                yield from _in_own_subnet(mark, where, address, node, network, at(networks_node, network), routed_vip)
                if _in_floating_range(at(networks_node, network), address):
                    message = f"{where}: {address} is inside the floating IP range"
                    yield Problem(mark, message, code="FILE-ADDRESS-CONFLICT")
                if address in taken:
                    yield Problem(mark, f"{where}: {address} is already {taken[address]}", code="FILE-ADDRESS-CONFLICT")
                taken.setdefault(address, f"the {network} address of {host}")


def _in_own_subnet(
    mark: Mark, where: str, address: IPv4Address, host: Node, name: str, network: Node | None, routed_vip: bool
) -> Iterator[Problem]:
    """A host is in its rack's subnet, else in the main one. A controller is in that of a floating VIP."""
    rack, own = text(at(host, "rack")), None if name in _UNROUTED else rack_subnet(network, host)
    if own and "control" in _roles(host) and _given(network, "vip") and not routed_vip:
        message = (
            f"{where}: the VIP moves between the controllers, so all must be in its subnet, networks.{name}.cidr, but "
            f"rack {rack} has another; put the controller in a rack that is not under networks.{name}.racks, "
            "or set services.haproxy.strategy to anycast"
        )
        yield Problem(mark, message, code="FILE-BAD-ADDRESS")
    elif cidr := cidr_of(own or network):
        label = f"the {name} subnet of rack {rack}" if own else f"the {name} network"
        for other, (_, node) in entries(at(network, "racks")).items():
            if address not in cidr and (subnet := cidr_of(node)) and address in subnet:
                label += f"; for an address in {subnet}, write `rack: {other}`"
        yield from _inside(mark, where, address, label, cidr)


def _lab_devices(root: Mapping) -> Iterator[Problem]:
    """A lab names a host's interfaces after its networks, so a physical network's device needs another name."""
    reserved = {*entries(at(root, "networks")), "lo", "all", "default"}
    named: list[tuple[str, str, Mark]] = []
    for name, (key, node) in entries(at(root, "physical_networks")).items():
        device = next(words(at(node, "device")), (name, key))
        named.append((f"physical_networks.{name}.device", *device))
    for host, (_, node) in entries(at(root, "hosts")).items():
        for name, (_, value) in entries(at(node, "devices")).items():
            named += [(f"hosts.{host}.devices.{name}", *device) for device in words(value)]
    for where, device, mark in named:
        if device in reserved:
            message = f"{where}: the name {show(device)} is taken in a lab host; write another, such as eth1"
            yield Problem(mark, message, code="FILE-BAD-VALUE")


def _inside(mark: Mark, where: str, address: IPv4Address, label: str, cidr: IPv4Network) -> Iterator[Problem]:
    if address not in cidr:
        yield Problem(mark, f"{where}: {address} is outside {cidr}, {label}", code="FILE-BAD-ADDRESS")
    elif address in (cidr.network_address, cidr.broadcast_address):
        yield Problem(mark, f"{where}: {address} is not a host address of {cidr}", code="FILE-BAD-ADDRESS")


def _given(node: Node | None, key: str) -> Entry | None:
    """The key's entry, if it has a value."""
    entry = entries(node).get(key)
    return entry if entry and not entry.empty else None


def _roles(host: Node) -> list[str]:
    return [word for word, _ in words(at(host, "roles"))]


def _in_floating_range(network: Node | None, address: IPv4Address) -> bool:
    """Whether the address is inside the network's floating IP range."""
    ends = [ipv4(word) for word, _ in words(at(network, "floating"))]
    first, last = ends if len(ends) == 2 else (None, None)
    return first is not None and last is not None and first <= address <= last
