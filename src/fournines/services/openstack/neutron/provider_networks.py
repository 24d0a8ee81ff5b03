"""The provider networks of the cloud file as Neutron's resources, and the step that maintains them.

The network of `networks.external` is created on first use and then left to the operator (`clients/start/external.py`).
The step maintains only its IPv6 subnet.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from fournines.model.cloud import Cloud
from fournines.model.networks import EXTERNAL, ProviderNetwork
from fournines.model.steps import PreflightCheck, Step
from fournines.services.openstack.common import admin_steps, database
from fournines.services.openstack.neutron import physical
from fournines.services.openstack.neutron.pool import pool, pool6
from fournines.state import Vault

MARK = "declared in the cloud file"
"""The description of the networks and subnets that the step maintains."""
Body = dict[str, Any]

_NETWORKS = (
    "neutron.networks n JOIN neutron.networksegments g ON g.network_id = n.id"
    " JOIN neutron.standardattributes a ON a.id = n.standard_attr_id"
)
_SUBNETS = (
    "neutron.subnets s JOIN neutron.networksegments g ON g.network_id = s.network_id"
    " JOIN neutron.standardattributes a ON a.id = s.standard_attr_id"
)
_NOT_DHCP = "p.device_owner NOT IN ('network:dhcp', 'network:distributed')"


def maintained(cloud: Cloud, network: ProviderNetwork) -> bool:
    """Whether the network is declared under `provider_networks`."""
    return network.name != EXTERNAL or EXTERNAL not in cloud.networks


def network_body(cloud: Cloud, network: ProviderNetwork) -> Body:
    """The request that creates the network."""
    return {
        "name": network.name,
        "description": MARK,
        "router:external": network.external,
        "shared": network.shared,
        "mtu": min(cloud.physical_networks[network.physical].mtu, physical.largest_mtu(cloud)),
        "provider:network_type": "vlan" if network.vlan else "flat",
        "provider:physical_network": network.physical,
        **({"provider:segmentation_id": network.vlan} if network.vlan else {}),
    }


def subnet_body(cloud: Cloud, network: ProviderNetwork) -> Body:
    """The IPv4 subnet. It has DHCP only if guests can attach directly: each DHCP agent takes an address of the pool."""
    first, last = pool(cloud, network)
    attached = cloud.physical_networks[network.physical].devices
    return {
        "name": network.name,
        "description": MARK if maintained(cloud, network) else "",
        "ip_version": 4,
        "cidr": str(network.cidr),
        "gateway_ip": str(network.gateway) if network.gateway else None,
        "enable_dhcp": any(host.name in attached for host in cloud.having("compute")),
        "allocation_pools": [{"start": str(first), "end": str(last)}],
    }


def subnet6_body(network: ProviderNetwork) -> Body | None:
    """The IPv6 subnet. Without `ipv6_ra_mode`, since the site's router sends the advertisements."""
    if network.cidr6 is None:
        return None
    first, last = pool6(network.cidr6, network.gateway6)
    return {
        "name": f"{network.name}-v6",
        "description": MARK,
        "ip_version": 6,
        "cidr": str(network.cidr6),
        "gateway_ip": str(network.gateway6) if network.gateway6 else None,
        # Neutron requires it for any address mode.
        "enable_dhcp": True,
        "ipv6_address_mode": "slaac",
        "allocation_pools": [{"start": str(first), "end": str(last)}],
    }


def step(cloud: Cloud, vault: Vault) -> Step:
    networks, subnets = _networks(cloud), _subnets(cloud)
    differences = [
        *(f"SELECT 1 FROM (SELECT 1) one WHERE NOT EXISTS ({_network_query(cloud, each)})" for each in networks),
        *(
            f"SELECT 1 FROM {_NETWORKS} WHERE {_segment(each)} AND HEX(n.project_id) IN {_admin(cloud, vault)}"
            f" AND NOT EXISTS ({_subnet_query(each, body)})"
            for each, body in subnets
        ),
        f"SELECT 1 FROM {_NETWORKS} WHERE {_undeclared_network(cloud, vault)}",
        f"SELECT 1 FROM {_SUBNETS} WHERE {_undeclared_subnet(cloud, vault)}",
    ]
    return admin_steps.step(
        cloud,
        vault,
        name="maintain the provider networks",
        done=admin_steps.no_differences("the provider networks to match the cloud file", differences),
        program="neutron_provider_networks.py",
        timeout=600,
        neutron=admin_steps.url(cloud, "neutron"),
        mark=MARK,
        networks=[network_body(cloud, each) for each in networks],
        subnets_only=[[each.physical, each.vlan] for each in cloud.provider_networks.values() if each not in networks],
        subnets=[{"segment": [each.physical, each.vlan], "body": body} for each, body in subnets],
    )


def preflight_checks(cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
    """Changes that would disconnect ports, or take over somebody's network."""
    yield from database.preflight_checks(
        cloud,
        "SELECT CONCAT('the provider network ', n.name, ' has ', COUNT(*), ' ports, but the cloud file no longer has"
        f" it on that physical network and VLAN') FROM {_NETWORKS} JOIN neutron.ports p ON p.network_id = n.id"
        f" WHERE {_undeclared_network(cloud, vault)} AND {_NOT_DHCP} GROUP BY n.id, n.name",
        "restore it under provider_networks; or first delete its guests, floating IPs and router gateways "
        "(openstack port list --network NAME); or keep it unmanaged: openstack network set --description '' NAME",
    )
    # Neutron itself takes SLAAC addresses from their ports.
    yield from database.preflight_checks(
        cloud,
        "SELECT CONCAT('the subnet ', s.cidr, ' of ', s.name, ' has ', COUNT(*), ' addresses in use, but the cloud file"
        f" has another cidr') FROM {_SUBNETS} JOIN neutron.ipallocations i ON i.subnet_id = s.id"
        f" JOIN neutron.ports p ON p.id = i.port_id WHERE {_undeclared_subnet(cloud, vault)} AND s.ip_version = 4"
        f" AND {_NOT_DHCP} GROUP BY s.id, s.cidr, s.name",
        "restore its cidr, or first delete its ports (openstack port list --network NAME)",
    )
    if taken := [
        f"{_segment(each)} AND NOT (HEX(n.project_id) IN {_admin(cloud, vault)}"
        f" AND (n.name = {_text(each.name)} OR COALESCE(a.description, '') = {_text(MARK)}))"
        for each in _networks(cloud)
    ]:
        yield from database.preflight_checks(
            cloud,
            "SELECT CONCAT('the network ', n.id, ' already uses ', COALESCE(CONCAT('VLAN ', g.segmentation_id),"
            f" 'the untagged segment'), ' of ', g.physical_network) FROM {_NETWORKS} WHERE {_any(taken)}",
            "choose another vlan under provider_networks; to adopt a network of the admin project, give it the "
            "declared name: openstack network set --name NAME ID",
        )
    names = ", ".join(map(_text, [EXTERNAL, *cloud.physical_networks]))
    yield from database.preflight_checks(
        cloud,
        "SELECT CONCAT('the physical network ', g.physical_network, ' is not in the cloud file, but ', COUNT(*),"
        " ' ports are bound to it') FROM neutron.networksegments g JOIN neutron.ports p ON p.network_id = g.network_id"
        " JOIN neutron.ml2_port_binding_levels b ON b.port_id = p.id AND b.segment_id = g.id"
        f" WHERE g.physical_network NOT IN ({names}) AND b.driver = 'openvswitch' AND {_NOT_DHCP}"
        " GROUP BY g.physical_network",
        "restore it under physical_networks, or first delete its networks "
        "(openstack network list --provider-physical-network NAME)",
    )


def _admin(cloud: Cloud, vault: Vault) -> str:
    """The admin project, since any project can write our description. In hexadecimal, because the two schemas may
    differ in collation."""
    if cloud.identity is None:
        return "(SELECT HEX(id) FROM keystone.project WHERE name = 'admin' AND domain_id = 'default')"
    peer = vault.peers().get(cloud.identity.name)
    return f"('{peer.admin_project.encode().hex().upper()}')" if peer else "(NULL)"


def _networks(cloud: Cloud) -> list[ProviderNetwork]:
    return [each for each in cloud.provider_networks.values() if maintained(cloud, each)]


def _subnets(cloud: Cloud) -> list[tuple[ProviderNetwork, Body]]:
    ipv4 = [(each, subnet_body(cloud, each)) for each in _networks(cloud)]
    return ipv4 + [(each, body) for each in cloud.provider_networks.values() if (body := subnet6_body(each))]


def _network_query(cloud: Cloud, network: ProviderNetwork) -> str:
    """Returns a row if the network is as declared."""
    external = "SELECT 1 FROM neutron.externalnetworks e WHERE e.network_id = n.id"
    shared = (
        "SELECT 1 FROM neutron.networkrbacs r"
        " WHERE r.object_id = n.id AND r.action = 'access_as_shared' AND r.target_project = '*'"
    )
    return (
        f"SELECT 1 FROM {_NETWORKS} WHERE {_segment(network)} AND n.name = {_text(network.name)}"
        f" AND a.description = {_text(MARK)} AND n.mtu = {network_body(cloud, network)['mtu']}"
        f" AND EXISTS ({external}) = {network.external:d} AND EXISTS ({shared}) = {network.shared:d}"
    )


def _subnet_query(network: ProviderNetwork, body: Body) -> str:
    """Returns a row if the subnet is as declared."""
    (addresses,) = body["allocation_pools"]
    return (
        f"SELECT 1 FROM {_SUBNETS} JOIN neutron.ipallocationpools l ON l.subnet_id = s.id WHERE {_segment(network)}"
        f" AND s.cidr = {_text(body['cidr'])} AND s.name = {_text(body['name'])} AND a.description = {_text(MARK)}"
        f" AND COALESCE(s.gateway_ip, '') = {_text(body['gateway_ip'] or '')}"
        f" AND s.enable_dhcp = {body['enable_dhcp']:d}"
        f" AND l.first_ip = {_text(addresses['start'])} AND l.last_ip = {_text(addresses['end'])}"
    )


def _undeclared_network(cloud: Cloud, vault: Vault) -> str:
    declared = _any(map(_segment, _networks(cloud)))
    return f"a.description = {_text(MARK)} AND HEX(n.project_id) IN {_admin(cloud, vault)} AND NOT {declared}"


def _undeclared_subnet(cloud: Cloud, vault: Vault) -> str:
    """Only on declared networks: the subnets of others go with their network, or stay with it."""
    networks = _any(map(_segment, cloud.provider_networks.values()))
    declared = _any(f"{_segment(each)} AND s.cidr = {_text(body['cidr'])}" for each, body in _subnets(cloud))
    admin = _admin(cloud, vault)
    return f"a.description = {_text(MARK)} AND HEX(s.project_id) IN {admin} AND {networks} AND NOT {declared}"


def _segment(network: ProviderNetwork) -> str:
    return (
        f"COALESCE(g.physical_network, '') = {_text(network.physical)}"
        f" AND COALESCE(g.segmentation_id, 0) = {network.vlan or 0}"
    )


def _any(conditions: Iterable[str]) -> str:
    return f"({' OR '.join(conditions) or '0'})"


def _text(value: str) -> str:
    """An SQL string. The cloud file's names and addresses contain no quote or backslash."""
    return f"'{value}'"
