"""Neutron: a network, a subnet, a port; every agent alive.

The RPC servers only serve agents, so live agents are the evidence that they work.
"""

from __future__ import annotations

from fournines.clients.verify import NAME, Client, Trip
from fournines.clients.verify.client import want
from fournines.services.openstack.neutron.agent import agents
from fournines.services.ovn import metadata

# TEST-NET-1 (RFC 5737), which cannot clash with a real network.
_CIDR = "192.0.2.0/24"
_OVN_AGENTS = {"ovn-controller": "ovn-controller", metadata.OvnMetadata.name: metadata.BINARY}


class Neutron(Trip):
    name = "neutron"

    def clean(self, at: Client) -> None:
        for network in at.sdk.network.networks(name=NAME, project_id=at.project):
            for port in at.sdk.network.ports(network_id=network.id):
                at.sdk.network.delete_port(port)
            at.sdk.network.delete_network(network)

    def go(self, at: Client) -> str:
        neutron = at.sdk.network
        declared = {host.name for host in at.cloud.hosts}
        listed = [agent for agent in neutron.agents() if agent.host in declared]
        dead = [f"{agent.binary} on {agent.host}" for agent in listed if agent.is_admin_state_up and not agent.is_alive]
        own = {name: agent.binary for name, agent in agents(at.cloud).items()} | _OVN_AGENTS
        wanted = {
            (own[name], host.name) for name in own.keys() & at.cloud.services for host in at.cloud.services[name].hosts
        }
        known = {(agent.binary, agent.host) for agent in listed}
        dead += [f"{binary} on {host} (not listed)" for binary, host in sorted(wanted - known)]
        want(not dead, f"not alive: {', '.join(dead)}")
        network = neutron.create_network(name=NAME)
        # No DHCP, which would start a server on each network host for a subnet that lives for a second.
        subnet = neutron.create_subnet(
            name=NAME, network_id=network.id, ip_version=4, cidr=_CIDR, is_dhcp_enabled=False
        )
        port = neutron.create_port(name=NAME, network_id=network.id)
        current = neutron.get_port(port.id)
        want([each["subnet_id"] for each in current.fixed_ips] == [subnet.id], "the port has no address in its subnet")
        neutron.delete_port(port, ignore_missing=False)
        neutron.delete_network(network, ignore_missing=False)
        want(not list(neutron.networks(name=NAME, project_id=at.project)), "a deleted network is still there")
        alive = f"{len(listed)} agents alive; " if listed else ""
        return f"{alive}a network, a subnet, a port"
