"""Physical networks: their bridges, and ML2's options for them."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.networks import PhysicalNetwork


def bridge(physical: str) -> str:
    return f"br-{physical}"


def on(cloud: Cloud, host: Host) -> list[PhysicalNetwork]:
    """The physical networks that the host has a bridge for."""
    return [each for each in cloud.physical_networks.values() if host.name in each.devices]


def largest_mtu(cloud: Cloud) -> int:
    """`global_physnet_mtu`, which caps the MTU of every network, `external` included."""
    named = (each.mtu for each in cloud.physical_networks.values() if any(each.devices.values()))
    return max([cloud.network("tunnel").mtu, *named])


def has_tenant_vlans(cloud: Cloud) -> bool:
    return any(each.tenant_vlans for each in cloud.physical_networks.values())


def vlan_ranges(cloud: Cloud) -> Iterable[str]:
    """`network_vlan_ranges`. Neutron accepts a VLAN only on a physical network that is listed here."""
    if not has_tenant_vlans(cloud):
        yield from cloud.physical_networks or ("external",)
        return
    # A bare name would hand all of its 4094 VLANs to projects.
    for each in cloud.physical_networks.values():
        yield from (f"{each.name}:{first}:{last}" for first, last in each.tenant_vlans)
    # Other physical networks are listed last, with only the VLANs that their provider networks occupy.
    for network in cloud.provider_networks.values():
        if network.vlan and not cloud.physical_networks[network.physical].tenant_vlans:
            yield f"{network.physical}:{network.vlan}:{network.vlan}"
