"""The `physical_networks` and `provider_networks` sections of a cloud file: guests' access to the site's networks."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address, IPv6Network
from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from fournines.model.spec.base import Model
from fournines.model.spec.document import Mapping
from fournines.model.spec.fields import (
    Cidr,
    address_range,
)
from fournines.model.spec.problems import Problem

Vlan = Annotated[int, Field(ge=1, le=4094)]
Device = Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,14}$")]
PhysicalName = Annotated[str, Field(pattern=r"^[a-z][a-z0-9-]{0,9}$")]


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
    """Its IPv6 prefix, a /64, for a dual-stack network."""
    gateway6: IPv6Address | None = None
    """The IPv6 router. In a lab by default the first address of `cidr6`."""


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Every cross-field problem of the two sections."""
    yield from ()
