"""The external networks, as the cloud file declares them."""

from __future__ import annotations

from typing import Any

from fournines.clients.verify.client import Client
from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.model.networks import ProviderNetwork
from fournines.services.openstack.neutron import provider_networks


def choose(cloud: Cloud, name: str | None = None) -> ProviderNetwork:
    """The external network of that name, by default the first. Raises NinesError if there is none."""
    known = {each.name: each for each in cloud.provider_networks.values() if each.external}
    if found := cloud.floating_network if name is None else known.get(name):
        return found
    raise NinesError(
        f"the cloud {cloud.name} has no external network{'' if name is None else f' {name!r}'}",
        f"choose from {', '.join(known)}" if known else "declare networks.external, or one under provider_networks",
        code="FILE-UNKNOWN-NAME",
    )


def ensure(at: Client, description: str = "", name: str | None = None) -> str:
    """Create the network and its subnets if they are missing, and return its ID. Existing ones are left alone.

    `description` is for the network of `networks.external`: the others are marked as belonging to the cloud file.
    """
    neutron, cloud = at.sdk.network, at.cloud
    declared = choose(cloud, name)
    body = provider_networks.network_body(cloud, declared)
    if not provider_networks.maintained(cloud, declared):
        body["description"] = description
    # By the flag too: any project may give one of its own networks this name.
    network: Any = next(neutron.networks(name=declared.name, is_router_external=True), None)
    network = network or neutron.create_network(**body)
    versions = {subnet.ip_version for subnet in neutron.subnets(network_id=network.id)}
    if 4 not in versions:
        neutron.create_subnet(network_id=network.id, **provider_networks.subnet_body(cloud, declared))
    if 6 not in versions and (subnet := provider_networks.subnet6_body(declared)):
        neutron.create_subnet(network_id=network.id, **subnet)
    return network.id
