"""The `physical_networks` and `provider_networks` sections of a cloud file: guests' access to the site's networks."""

from __future__ import annotations

import re
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, TypeAdapter, ValidationError

from fournines.model.spec.base import Model
from fournines.model.spec.document import Mapping, Node, Sequence, at, entries, plain, text, words
from fournines.model.spec.fields import (
    Cidr,
    address_range,
)
from fournines.model.spec.problems import Mark, Problem, show

Vlan = Annotated[int, Field(ge=1, le=4094)]
Device = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$")]
_PHYSICAL_NAME = r"^[a-z][a-z0-9-]{0,9}$"
PhysicalName = Annotated[str, Field(pattern=_PHYSICAL_NAME)]


class PhysicalNetwork(Model):
    """A Neutron physical network: an interface without an address, which becomes a port of an Open vSwitch bridge."""

    device: Device | None = None
    """The interface, such as bond1, unless a host names its own under `devices`. A lab creates it."""
    roles: tuple[Literal["network", "compute"], ...] = ("network", "compute")
    """The hosts that have the interface. Without `compute`, only routers attach to the network."""
    tenant_vlans: tuple[tuple[Vlan, Vlan], ...] = ()
    """Ranges [first, last] of VLAN IDs for projects' own networks, which then use VLANs before VXLAN."""
    mtu: Annotated[int, Field(ge=576, le=9216)] = 1500
    """MTU of the interface, in bytes."""
    trunk: bool = False
    """Declares that the interface is a bond to at least two switches, so that one switch may fail."""


class ProviderNetwork(Model):
    """A Neutron network that is one of the site's own, flat or a VLAN. `nines up` creates it with its subnets."""

    physical: PhysicalName
    """Its physical network, from `physical_networks`, or `external`."""
    vlan: Vlan | None = None
    """Its VLAN ID. Untagged if omitted."""
    external: bool = True
    """Routers take their gateway and floating IPs from it."""
    shared: bool = False
    """Guests of every project may attach to it directly."""
    cidr: Cidr
    """Its IPv4 subnet."""
    gateway: IPv4Address | None = None
    """The subnet's router, if any. In a lab by default the first address."""
    pool: Annotated[tuple[IPv4Address, IPv4Address], AfterValidator(address_range)] | None = None
    """[first, last] address that Neutron may allocate. By default the longest range without the gateway."""
    cidr6: IPv6Network | None = None
    """Its IPv6 prefix, a /64, for a dual-stack network. The site's router must advertise it for SLAAC."""
    gateway6: IPv6Address | None = None
    """The IPv6 router. In a lab by default the first address of `cidr6`."""


_RESERVED = ("external", "int", "tun", "underlay")
"""The bridge br-NAME has another use."""
_ROLES = ("network", "compute")
_FLAG, _NUMBER = TypeAdapter(bool), TypeAdapter(int)


def is_physical_name(name: str) -> bool:
    return bool(re.fullmatch(_PHYSICAL_NAME, name)) and name not in _RESERVED


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Every cross-field problem of the two sections."""
    yield from _physical(root)
    yield from _devices(root, lab)
    yield from _segments(root)
    yield from _subnets(root, lab)
    for name, (_, node) in entries(at(root, "provider_networks")).items():
        yield from _addresses(root, f"provider_networks.{name}", node, lab)
        yield from _prefix(f"provider_networks.{name}", node)
    yield from _prefix("networks.external", at(root, "networks", "external"))


def _physical(root: Mapping) -> Iterator[Problem]:
    for name, (key, node) in entries(at(root, "physical_networks")).items():
        where = f"physical_networks.{name}"
        if name in _RESERVED:
            message = f"{where}: the name is reserved, for the bridge br-{name}; choose another, such as physnet1"
            yield Problem(key, message, code="FILE-BAD-VALUE")
        ranges = _vlan_ranges(node)
        for index, (first, last, mark) in enumerate(ranges):
            if first > last:
                message = f"{where}.tenant_vlans: the range is reversed; write [{last}, {first}]"
                yield Problem(mark, message, code="FILE-BAD-VALUE")
            for low, high, _ in ranges[:index]:
                if max(first, low) <= min(last, high):
                    message = f"{where}.tenant_vlans: [{first}, {last}] overlaps [{low}, {high}]; merge the two"
                    yield Problem(mark, message, code="FILE-BAD-VALUE")
        if ranges and not {*_ROLES} <= _roles(node):
            message = f"{where}.roles: projects' VLANs must reach routers and guests; write [network, compute]"
            yield Problem(entries(node)["roles"].value.mark, message, code="FILE-BAD-VALUE")


def _devices(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Each host has an interface of its own for each of its physical networks."""
    physical = entries(at(root, "physical_networks"))
    lacking: dict[str, list[str]] = {}
    for host, (_, node) in entries(at(root, "hosts")).items():
        roles = {word for word, _ in words(at(node, "roles"))}
        for name, (key, _) in entries(at(node, "devices")).items():
            where = f"hosts.{host}.devices.{name}"
            if name not in physical:
                yield _unknown(key, where, name, list(physical))
            elif roles and not roles & _roles(physical[name].value):
                message = f"{where}: the host has none of the roles in physical_networks.{name}.roles; remove this key"
                yield Problem(key, message, code="FILE-MISPLACED-KEY")
        # A lab names a host's interfaces after their networks.
        used = {name: f"the network {name}" for name in entries(at(node, "networks")) if lab}
        for name, (key, declared) in physical.items():
            if not roles & _roles(declared):
                continue
            named = [*words(at(node, "devices", name)), *words(at(declared, "device"))]
            if not named and not lab:
                lacking.setdefault(name, []).append(host)
                continue
            device, mark = named[0] if named else (name, key)
            if device in used:
                message = (
                    f"physical_networks.{name}: {show(device)} on {host} is already the interface of {used[device]}; "
                    "name another device, or use VLANs on one physical network"
                )
                yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")
            used.setdefault(device, f"the physical network {name}")
    for name, hosts in lacking.items():
        message = f"physical_networks.{name}.device is required, such as bond1; or set hosts.{hosts[0]}.devices.{name}"
        yield Problem(physical[name].key, message, code="FILE-MISSING-KEY")


def _segments(root: Mapping) -> Iterator[Problem]:
    """Each provider network has a VLAN of its own on a physical network that reaches its users."""
    physical = entries(at(root, "physical_networks"))
    implied = ["external"] if "external" in entries(at(root, "networks")) else []
    taken: dict[tuple[str, int | None], str] = {(name, None): f"networks.{name}" for name in implied}
    for name, (key, node) in entries(at(root, "provider_networks")).items():
        where = f"provider_networks.{name}"
        if name in implied:
            message = f"{where}: networks.external already has this name in Neutron; choose another"
            yield Problem(key, message, code="FILE-DUPLICATE-KEY")
        for on, mark in words(at(node, "physical")):
            if on not in (*physical, *implied):
                yield _unknown(mark, f"{where}.physical", on, [*physical, *implied])
                continue
            declared = at(root, "physical_networks", on)
            for role in _ROLES if _flag(at(node, "shared")) else ("network",):
                if role not in _roles(declared):
                    users = "guests" if role == "compute" else "routers and DHCP servers"
                    message = f"{where}: its {users} run on {role} hosts; add {role} to physical_networks.{on}.roles"
                    yield Problem(mark, message, code="FILE-BAD-VALUE")
            word, place = next(words(at(node, "vlan")), (None, mark))
            vlan = _number(word)
            if word is not None and vlan is None:
                continue
            if (on, vlan) in taken:
                segment = f"VLAN {vlan}" if vlan else "the untagged (flat) segment"
                message = f"{where}: {taken[on, vlan]} already uses {segment} of {on}; give it a `vlan` of its own"
                yield Problem(place, message, code="FILE-ADDRESS-CONFLICT")
            taken.setdefault((on, vlan), where)
            for first, last, _ in _vlan_ranges(declared):
                if vlan and first <= vlan <= last:
                    message = f"{where}.vlan: {vlan} is in [{first}, {last}]; leave it out of the tenant_vlans of {on}"
                    yield Problem(place, message, code="FILE-ADDRESS-CONFLICT")


def _subnets(root: Mapping, lab: bool) -> Iterator[Problem]:
    """No provider network overlaps another network. On real hosts one may be `networks.public` itself."""
    for field in ("cidr", "cidr6"):
        seen: dict[str, IPv4Network | IPv6Network | None] = {}
        for name, (_, node) in entries(at(root, "networks")).items():
            seen[f"networks.{name}"] = _subnet(at(node, field))
            for rack, (_, own) in entries(at(node, "racks")).items():
                seen[f"networks.{name}.racks.{rack}"] = _subnet(at(own, field))
        for name, (_, node) in entries(at(root, "provider_networks")).items():
            where, cidr = f"provider_networks.{name}", _subnet(at(node, field))
            for other, subnet in seen.items():
                same = other == "networks.public" and cidr == subnet and not lab
                if cidr and subnet and not same and _overlap(cidr, subnet):
                    message = f"{where}.{field}: {cidr} overlaps {subnet} of {other}; use a separate subnet"
                    yield Problem(entries(node)[field].value.mark, message, code="FILE-ADDRESS-CONFLICT")
            seen[where] = cidr


def _addresses(root: Mapping, where: str, node: Node, lab: bool) -> Iterator[Problem]:
    """The gateways and the pool are in their subnets, and the pool has no address that is in use."""
    for field, prefix in (("gateway", "cidr"), ("pool", "cidr"), ("gateway6", "cidr6")):
        cidr = _subnet(at(node, prefix))
        for address, mark in _ips(at(node, field)):
            if field == "gateway6" and text(at(node, prefix)) is None:
                yield Problem(mark, f"{where}.cidr6 is required with gateway6", code="FILE-MISSING-KEY")
            if cidr is None or cidr.num_addresses < 4 or (address.version == 6 and address.is_link_local):
                continue
            if address not in cidr or address in (cidr[0], cidr[-1]):
                message = f"{where}.{field}: {address} is not a host address of {cidr}; use {cidr[1]} to {cidr[-2]}"
                yield Problem(mark, message, code="FILE-BAD-ADDRESS")
    ends, cidr = [each for each in _ips(at(node, "pool")) if each[0].version == 4], _subnet(at(node, "cidr"))
    if len(ends) != 2 or cidr is None or cidr.num_addresses < 4:
        return
    gateways = [address for address, _ in _ips(at(node, "gateway"))] or ([cidr[0] + 1] if lab else [])
    used = dict.fromkeys(gateways, "the gateway")
    used |= {address: "the public VIP" for address, _ in _ips(at(root, "networks", "public", "vip"))}
    for host, (_, own) in entries(at(root, "hosts")).items():
        used |= {address: f"an address of {host}" for address, _ in _ips(at(own, "networks", "public"))}
    for address, user in used.items():
        if int(ends[0][0]) <= int(address) <= int(ends[1][0]):
            message = f"{where}.pool: it contains {address}, {user}; choose a range without it"
            yield Problem(ends[0][1], message, code="FILE-ADDRESS-CONFLICT")
            return


def _prefix(where: str, node: Node | None) -> Iterator[Problem]:
    cidr = _subnet(at(node, "cidr6"))
    if cidr and cidr.version == 6 and cidr.prefixlen != 64:
        message = f"{where}.cidr6: SLAAC needs a /64; write for example {IPv6Network((int(cidr[0]), 64), False)}"
        yield Problem(entries(node)["cidr6"].value.mark, message, code="FILE-BAD-VALUE")


def _unknown(mark: Mark, where: str, name: str, known: list[str]) -> Problem:
    hint = "" if known else "; none is declared under `physical_networks`"
    return Problem(mark, f"{where}: unknown physical network {show(name)}{hint}", name, known, code="FILE-UNKNOWN-NAME")


def _roles(physical: Node | None) -> set[str]:
    node = at(physical, "roles")
    return {word for word, _ in words(node)} if isinstance(node, Sequence) or text(node) else {*_ROLES}


def _vlan_ranges(physical: Node | None) -> list[tuple[int, int, Mark]]:
    node = at(physical, "tenant_vlans")
    found: list[tuple[int, int, Mark]] = []
    for item in node.items if isinstance(node, Sequence) else ():
        match [_number(word) for word, _ in words(item)]:
            case [int(first), int(last)]:
                found.append((first, last, item.mark))
            case _:
                pass
    return found


def _number(word: str | None) -> int | None:
    try:
        return _NUMBER.validate_python(word)
    except ValidationError:
        return None


def _flag(node: Node | None) -> bool:
    try:
        return _FLAG.validate_python(node and plain(node))
    except ValidationError:
        return False


def _subnet(node: Node | None) -> IPv4Network | IPv6Network | None:
    try:
        return ip_network(text(node) or "")
    except ValueError:
        return None


def _overlap(one: IPv4Network | IPv6Network, other: IPv4Network | IPv6Network) -> bool:
    return one[0] in other or other[0] in one


def _ips(node: Node | None) -> Iterator[tuple[IPv4Address | IPv6Address, Mark]]:
    for word, mark in words(node):
        try:
            yield ip_address(word), mark
        except ValueError:
            continue
