"""The plan of a lab's networks: its bridges, and the interfaces of hosts, routers and this machine on them.

Each layer-2 segment is a bridge: a network's main subnet, a rack's subnet, a physical network, and each VLAN that has
a provider network. Nothing here touches the kernel; `network` builds the plan.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address

from fournines.hosts.lab.names import Names, nic
from fournines.model.cloud import Cloud
from fournines.model.networks import EXTERNAL, Network, PhysicalNetwork, ProviderNetwork, Subnet, lab_router

PHYSICAL = "phys."
"""Prefix of a physical network's segment, because a host network may have the same name."""
_LOCAL_NETWORKS = ("management", EXTERNAL, "public")


@dataclass(frozen=True, slots=True)
class Nic:
    """One interface of a host. The fields that are not compared may change while the host runs."""

    network: str
    name: str
    port: str
    """The fabric's end."""
    mac: str
    address: str
    """With its prefix length: `10.71.0.11/24`. Empty on a physical network."""
    mtu: int
    rack: str = ""
    """The rack whose subnet it is in; empty in the main subnet."""
    routes: tuple[str, ...] = field(default=(), compare=False)
    """To the network's other subnets: `10.71.6.0/24 via 10.71.0.254`."""
    ipv6: bool = field(default=False, compare=False)
    tunnels: bool = field(default=False, compare=False)
    """It carries VXLAN for want of a tunnel network."""

    @property
    def bridge(self) -> str:
        return nic(_segment(self.network, self.rack))

    @property
    def switched(self) -> bool:
        """Whether the host may attach it to its own Open vSwitch."""
        return self.tunnels or self.network in ("tunnel", EXTERNAL) or not self.address


@dataclass(frozen=True, slots=True)
class Gateway:
    """An interface of this machine or of a router."""

    netns: str | None
    """None: this machine."""
    name: str
    port: str
    bridge: str
    mtu: int
    addresses: tuple[str, ...]
    routes: tuple[str, ...] = ()
    label: str = ""
    """The network's name, for messages."""


@dataclass(frozen=True, slots=True)
class Vlan:
    """Two taps, between which `tagger` joins a VLAN's bridge to that of its physical network."""

    id: int
    bridge: str
    trunk: str
    untagged: str
    tagged: str


@dataclass(frozen=True, slots=True)
class Wiring:
    bridges: dict[str, int]
    """Name -> MTU."""
    gateways: list[Gateway]
    vlans: list[Vlan]


def nics(
    names: Names,
    networks: Mapping[str, Network],
    host: str,
    addresses: Mapping[str, IPv4Address],
    physical: Iterable[PhysicalNetwork] = (),
) -> tuple[Nic, ...]:
    """The interfaces of a host: in the order of its addresses, then those on physical networks."""
    found: list[Nic] = []
    for name, address in addresses.items():
        network = networks[name]
        subnet = network.subnet_of(address)
        rack = next((rack for rack, own in network.racks.items() if own == subnet), "")
        found.append(
            Nic(
                network=name,
                name=nic(name),
                port=names.port(host, name),
                mac=names.mac(host, name),
                address=f"{address}/{subnet.cidr.prefixlen}",
                mtu=network.mtu,
                rack=rack,
                routes=_routes(network, subnet) + _to_regions(network, subnet),
                ipv6=network.cidr6 is not None,
                tunnels=name == "management" and "tunnel" not in networks,
            )
        )
    for each in physical:
        if device := each.devices.get(host):
            name = _physical(each.name)
            found.append(Nic(name, device, names.port(host, name), names.mac(host, name), "", each.mtu))
    return tuple(found)


def networks_of(cloud: Cloud) -> tuple[Iterable[Network], Iterable[PhysicalNetwork], Iterable[ProviderNetwork]]:
    """The cloud's networks, as `plan` takes them."""
    return cloud.networks.values(), cloud.physical_networks.values(), cloud.provider_networks.values()


def plan(
    names: Names,
    networks: Iterable[Network],
    physical: Iterable[PhysicalNetwork] = (),
    providers: Iterable[ProviderNetwork] = (),
) -> Wiring:
    """Everything of the fabric but the hosts' interfaces."""
    wiring = Wiring({}, [], [])

    def local(segment: str, network: Network | ProviderNetwork, routes: tuple[str, ...] = ()) -> None:
        pairs = ((network.gateway, network.cidr), (network.gateway6, network.cidr6))
        addresses = tuple(f"{gateway}/{cidr.prefixlen}" for gateway, cidr in pairs if gateway and cidr)
        if addresses:
            link, port, bridge = names.link(segment), names.port("", segment), nic(segment)
            mtu = wiring.bridges[bridge]
            wiring.gateways.append(Gateway(None, link, port, bridge, mtu, addresses, routes, network.name))

    for network in networks:
        wiring.bridges[nic(network.name)] = network.mtu
        if network.name in _LOCAL_NETWORKS or network.vip or network.cidr6:
            local(network.name, network, _routes(network, network.subnets[0]))
        has_router = network.racks or network.routed or network.anycast
        for rack, subnet in {"": network.subnets[0], **network.racks}.items() if has_router else ():
            segment = _segment(network.name, rack)
            bridge, port = nic(segment), names.port("_r", segment)
            address = f"{_router(network, subnet)}/{subnet.cidr.prefixlen}"
            wiring.bridges[bridge] = network.mtu
            wiring.gateways.append(Gateway(names.router(network.name), bridge, port, bridge, network.mtu, (address,)))
    wiring.bridges.update({nic(_physical(each.name)): each.mtu for each in physical})
    for provider in providers:
        segment = _physical(provider.physical)
        if provider.vlan:
            trunk, segment = nic(segment), f"{provider.physical}.{provider.vlan}"
            wiring.bridges[nic(segment)] = wiring.bridges[trunk]
            taps = names.port("_u", segment), names.port("_t", segment)
            wiring.vlans.append(Vlan(provider.vlan, nic(segment), trunk, *taps))
        if segment != EXTERNAL:
            local(segment, provider)
    return wiring


def _segment(network: str, rack: str) -> str:
    return f"{network}-{rack}" if rack else network


def _physical(name: str) -> str:
    return name if name == EXTERNAL else f"{PHYSICAL}{name}"


def _router(network: Network, subnet: Subnet) -> IPv4Address | None:
    return lab_router(subnet.cidr) if subnet.cidr == network.cidr else subnet.gateway


def _routes(network: Network, own: Subnet) -> tuple[str, ...]:
    # ip(8) prints a host route without its prefix length.
    others = (*(other.cidr for other in network.subnets if other != own), *network.anycast)
    return tuple(f"{each} via {_router(network, own)}" for each in others)


def _to_regions(network: Network, own: Subnet) -> tuple[str, ...]:
    return tuple(f"{cidr} via {_router(network, own)}" for subnets in network.routed.values() for cidr in subnets)
