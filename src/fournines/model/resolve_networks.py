"""Builds the networks of a Cloud from a Spec."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network

from fournines.model.networks import EXTERNAL, Network, PhysicalNetwork, ProviderNetwork, PublicVip, Subnet
from fournines.model.spec import Spec


def networks(spec: Spec) -> dict[str, Network]:
    anycast = any(each.strategy == "anycast" for each in spec.services.values())
    return {
        str(name): Network(
            name,
            each.cidr,
            each.vip,
            spec.gateway(name),
            each.mtu,
            each.trunk,
            each.floating,
            {rack: Subnet(own.cidr, _gateway(spec, own.cidr, own.gateway)) for rack, own in each.racks.items()},
            each.cidr6,
            _gateway6(spec, each.cidr6, each.gateway6),
            anycast=tuple(vip for vip in (each.vip, each.public_vip) if vip and anycast),
        )
        for name, each in spec.networks.items()
    }


def public_vips(spec: Spec) -> tuple[PublicVip, ...]:
    """The IPv4 address first."""
    declared = spec.networks.items()
    ipv4 = [(each.public_vip if name == "management" else each.vip, name) for name, each in declared]
    ipv6 = [(each.vip6, name) for name, each in declared]
    return tuple(PublicVip(address, name) for address, name in (*ipv4, *ipv6) if address)


def physical_networks(spec: Spec) -> dict[str, PhysicalNetwork]:
    found: dict[str, PhysicalNetwork] = {}
    if external := spec.networks.get(EXTERNAL):
        switching = {name: host for name, host in spec.hosts.items() if {"network", "compute"} & {*host.roles}}
        on = [name for name, host in switching.items() if EXTERNAL in host.networks]
        found[EXTERNAL] = PhysicalNetwork(EXTERNAL, dict.fromkeys(on), external.mtu, external.trunk)
    for name, each in spec.physical_networks.items():
        devices: dict[str, str | None] = {
            own: host.devices.get(name) or each.device or name
            for own, host in spec.hosts.items()
            if {*each.roles} & {*host.roles}
        }
        found[name] = PhysicalNetwork(name, devices, each.mtu, each.trunk, each.tenant_vlans)
    return found


def provider_networks(spec: Spec) -> dict[str, ProviderNetwork]:
    found: dict[str, ProviderNetwork] = {}
    if own := networks(spec).get(EXTERNAL):
        found[EXTERNAL] = ProviderNetwork(
            EXTERNAL, EXTERNAL, own.cidr, own.gateway, own.floating, cidr6=own.cidr6, gateway6=own.gateway6
        )
    for name, each in spec.provider_networks.items():
        found[name] = ProviderNetwork(
            name,
            each.physical,
            each.cidr,
            _gateway(spec, each.cidr, each.gateway),
            each.pool,
            each.vlan,
            each.external,
            each.shared,
            each.cidr6,
            _gateway6(spec, each.cidr6, each.gateway6),
        )
    return found


def _gateway(spec: Spec, cidr: IPv4Network, declared: IPv4Address | None) -> IPv4Address | None:
    return declared or (cidr.network_address + 1 if spec.provider.kind == "lab" else None)


def _gateway6(spec: Spec, cidr: IPv6Network | None, declared: IPv6Address | None) -> IPv6Address | None:
    return declared or (cidr.network_address + 1 if cidr and spec.provider.kind == "lab" else None)
