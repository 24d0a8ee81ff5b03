"""Octavia: a load balancer becomes ACTIVE, which takes the API, Neutron, OVN and the driver agent."""

from __future__ import annotations

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import want

_NAME = f"{NAME}-balancer"
"""Not `NAME`: Neutron's round trip runs at the same time."""
_CIDR = "192.0.2.0/24"


def is_active(at: Client, balancer: str) -> bool:
    status = at.sdk.load_balancer.get_load_balancer(balancer).provisioning_status
    want(status != "ERROR", "the load balancer is in ERROR: see nines logs HOST octavia")
    return status == "ACTIVE"


def delete_balancers(at: Client, name: str) -> None:
    """With their listeners and pools."""

    def gone() -> bool:
        left = list(at.sdk.load_balancer.load_balancers(name=name, project_id=at.project))
        for each in left:
            if not each.provisioning_status.startswith("PENDING"):
                at.sdk.load_balancer.delete_load_balancer(each, cascade=True)
        return not left

    at.wait(gone, f"the load balancer {name} to be deleted")


class Octavia(Trip):
    name = "octavia"

    def clean(self, at: Client) -> None:
        delete_balancers(at, _NAME)
        for network in at.sdk.network.networks(name=_NAME, project_id=at.project):
            for port in at.sdk.network.ports(network_id=network.id):
                at.sdk.network.delete_port(port)
            at.sdk.network.delete_network(network)

    def go(self, at: Client) -> str:
        neutron = at.sdk.network
        network = neutron.create_network(name=_NAME)
        subnet = neutron.create_subnet(network_id=network.id, ip_version=4, cidr=_CIDR, is_dhcp_enabled=False)
        balancer = at.sdk.load_balancer.create_load_balancer(name=_NAME, vip_subnet_id=subnet.id)
        at.wait(lambda: is_active(at, balancer.id), "the load balancer to be ACTIVE")
        self.clean(at)
        return "a load balancer"
