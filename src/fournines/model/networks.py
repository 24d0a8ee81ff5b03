"""The networks of a resolved cloud: those of its hosts, its VIPs, and those that Neutron attaches to."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network

EXTERNAL = "external"
FALLBACK = {"tunnel": "management", "storage": "management", "replication": "storage", "migration": "management"}
"""An undeclared network -> the one that carries its traffic."""
LAB_ASN = 64512
"""Of a lab's router, with an anycast VIP."""


def lab_router(cidr: IPv4Network) -> IPv4Address:
    """A lab's router to racks and regions, in the main subnet. The gateway there is this machine, which must not
    forward."""
    return cidr[-2] if cidr.num_addresses > 1 else cidr[0]


@dataclass(frozen=True, slots=True)
class Subnet:
    cidr: IPv4Network
    gateway: IPv4Address | None


@dataclass(frozen=True)
class Network:
    name: str
    cidr: IPv4Network
    vip: IPv4Address | None
    gateway: IPv4Address | None
    mtu: int
    trunk: bool = False
    """Hosts have bonded links to at least two switches."""
    floating: tuple[IPv4Address, IPv4Address] | None = None
    """First and last address of the pool for routers and floating IPs; None: addresses that no host uses."""
    racks: Mapping[str, Subnet] = field(default_factory=dict[str, Subnet])
    """Rack -> its own subnet, routed to the others."""
    cidr6: IPv6Network | None = None
    gateway6: IPv6Address | None = None
    routed: Mapping[str, tuple[IPv4Network, ...]] = field(default_factory=dict[str, "tuple[IPv4Network, ...]"])
    """In a lab: another region's cloud -> its subnets of this network, the main one first."""
    anycast: tuple[IPv4Address, ...] = ()
    """The VIPs that controllers announce on it by BGP, the internal one first. They are in none of its subnets."""

    @property
    def prefixes(self) -> tuple[IPv4Network, ...]:
        """All that is reached through it: the `subnets`, then the anycast VIPs."""
        return (*(each.cidr for each in self.subnets), *map(IPv4Network, self.anycast))

    @property
    def subnets(self) -> tuple[Subnet, ...]:
        """The main subnet, then those of the racks."""
        return (Subnet(self.cidr, self.gateway), *self.racks.values())

    def subnet_of(self, address: IPv4Address) -> Subnet:
        """The subnet that contains the address; the main one if none does."""
        for mask, subnets in self._by_mask.items():
            if found := subnets.get(int(address) & mask):
                return found
        return self.subnets[0]

    @cached_property
    def _by_mask(self) -> Mapping[int, Mapping[int, Subnet]]:
        """Netmask -> network address -> subnet."""
        found: dict[int, dict[int, Subnet]] = {}
        for each in self.subnets:
            found.setdefault(int(each.cidr.netmask), {}).setdefault(int(each.cidr.network_address), each)
        return found


@dataclass(frozen=True, slots=True)
class PublicVip:
    """A virtual IP address that serves only the public endpoints."""

    address: IPv4Address | IPv6Address
    network: str


@dataclass(frozen=True, slots=True)
class PhysicalNetwork:
    """A Neutron physical network. `networks.external` is one too."""

    name: str
    devices: Mapping[str, str | None]
    """Host -> its interface; None: the interface that has the host's address on the network of this name."""
    mtu: int
    trunk: bool = False
    tenant_vlans: tuple[tuple[int, int], ...] = ()


@dataclass(frozen=True, slots=True)
class ProviderNetwork:
    """A Neutron network on a physical network. `networks.external` is one too."""

    name: str
    physical: str
    cidr: IPv4Network
    gateway: IPv4Address | None
    pool: tuple[IPv4Address, IPv4Address] | None
    """First and last address that Neutron may allocate; None: addresses that the cloud does not use otherwise."""
    vlan: int | None = None
    external: bool = True
    shared: bool = False
    cidr6: IPv6Network | None = None
    gateway6: IPv6Address | None = None


@dataclass(frozen=True, slots=True)
class Public:
    """The cloud's public name and certificate."""

    name: str
    """A DNS name that resolves to the VIP."""
    certificate: str | None
    """Path of the operator's certificate and key for that name; None: the cloud's own CA issues one."""
