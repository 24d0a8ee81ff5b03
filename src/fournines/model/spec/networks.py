"""The `networks`, `internal` and `public` sections of a cloud file."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address, IPv6Network
from typing import Annotated

from pydantic import AfterValidator, Field

from fournines.model.spec.base import Model
from fournines.model.spec.fields import (
    Cidr,
    DomainName,
    Path,
    address_range,
    public_name,
)


class RackSubnet(Model):
    """A rack's own subnet of a routed network. The hosts of that rack have their addresses in it."""

    cidr: Cidr
    """The subnet, from /8 to /29."""
    gateway: IPv4Address | None = None
    """Its router to the network's other subnets. In a lab by default the first address."""


class Network(Model):
    """A network on which hosts have addresses: one IPv4 subnet, or with `racks` several routed ones."""

    cidr: Cidr
    """The subnet, from /8 to /29, such as 10.71.0.0/24. Subnets must not overlap."""
    vip: IPv4Address | None = None
    """A virtual IP address of the APIs. On the management network, where it is required, the internal VIP. On one other
    network, the public VIP: it serves only the public endpoints. An anycast VIP is outside all subnets."""
    public_vip: IPv4Address | None = None
    """Management network only: a public VIP on this network, beside the internal one."""
    vip6: IPv6Address | None = None
    """An IPv6 address of the public endpoints, in `cidr6`. Only on the network of the public VIP."""
    gateway: IPv4Address | None = None
    """The subnet's router, if any. In a lab: this machine's address on the network, by default the first address."""
    floating: Annotated[tuple[IPv4Address, IPv4Address], AfterValidator(address_range)] | None = None
    """External network only: [first, last] address of the pool for routers and floating IPs. By default the longest
    range that no host of the cloud uses. Set it if other machines share the network."""
    cidr6: IPv6Network | None = None
    """The network's IPv6 prefix: for `vip6`, and on the external network for routers and guests."""
    gateway6: IPv6Address | None = None
    """The IPv6 router. In a lab by default the first address of `cidr6`."""
    racks: dict[DomainName, RackSubnet] = {}
    """Racks that have a subnet of their own on this network. All other hosts are in `cidr`."""
    mtu: Annotated[int, Field(ge=576, le=9216)] = 1500
    """MTU of the network, in bytes."""
    trunk: bool = False
    """Declares that hosts have bonded links to at least two switches on this network, so that one switch may fail."""


class Internal(Model):
    """Traffic between the cloud's own hosts."""

    name: Annotated[str, AfterValidator(public_name)] | None = None
    """DNS name of the internal and admin endpoints, such as api.dc1.example.net. Default: the internal VIP's address.
    The hosts have the name in /etc/hosts, and the cloud's own CA issues its certificate."""
    tls: bool | None = None
    """TLS from HAProxy to the API servers, to the database, and to guests' consoles. Default: true; false in a lab."""


class Public(Model):
    """The name and certificate that external clients see. The hosts themselves need no DNS."""

    name: Annotated[str, AfterValidator(public_name)]
    """DNS name that resolves to the VIP (the public one, if there is one), such as cloud.example.net."""
    certificate: Path | None = None
    """PEM file on this machine with the certificate for `name`, its chain and its private key, from a CA that clients
    trust. By default the cloud's own CA issues a certificate."""
