"""The external network, as the cloud file declares it."""

from __future__ import annotations

from fournines.clients.demo.pool import floating
from fournines.clients.verify.client import Client
from fournines.model.names import EXTERNAL


def ensure(at: Client, description: str = "") -> str:
    """Create the network and its subnet if they are missing, and return the network's ID. Existing ones are left alone.

    The subnet has DHCP only if guests can attach to it directly: each DHCP agent takes an address of the pool.
    """
    neutron, cloud = at.sdk.network, at.cloud
    # By the flag too: any project may give one of its own networks this name.
    network = next(neutron.networks(name=EXTERNAL, is_router_external=True), None) or neutron.create_network(
        name=EXTERNAL,
        description=description,
        is_router_external=True,
        provider_network_type="flat",
        provider_physical_network=EXTERNAL,
    )
    if not list(neutron.subnets(network_id=network.id)):
        declared = cloud.networks[EXTERNAL]
        first, last = floating(cloud)
        neutron.create_subnet(
            network_id=network.id,
            name=EXTERNAL,
            ip_version=4,
            cidr=str(declared.cidr),
            gateway_ip=str(declared.gateway) if declared.gateway else None,
            is_dhcp_enabled=any(EXTERNAL in host.addresses for host in cloud.having("compute")),
            allocation_pools=[{"start": str(first), "end": str(last)}],
        )
    return network.id
