"""Neutron's DHCP agents: active/active, with `services.neutron.dhcp_agents_per_network` agents for each network."""

from __future__ import annotations

from fournines.model.cloud import Cloud, Host
from fournines.model.strategies import SPREAD
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron.agent import METADATA_RATE_LIMIT, METADATA_RATE_LIMIT_OSLO, OSLO, NeutronAgent
from fournines.services.openstack.neutron.service import Neutron, NeutronOptions
from fournines.state import Vault


class NeutronDhcp(NeutronAgent):
    name = "neutron-dhcp"
    roles = ("network",)
    strategies = (SPREAD,)
    binary = "neutron-dhcp-agent"
    conf = "/etc/neutron/dhcp_agent.ini"
    oslo = ("neutron.dhcp.agent", METADATA_RATE_LIMIT_OSLO, *OSLO)
    packages = (binary,)
    log_units = (f"{binary}.service",)

    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        return {"DEFAULT": {"enable_isolated_metadata": True, "resync_interval": 5}, **METADATA_RATE_LIMIT}


def one_agent_per_network(cloud: Cloud) -> bool:
    """Whether each network has one DHCP agent although there are more. Only then do clients wait for a failover."""
    agents, servers = cloud.services.get(NeutronDhcp.name), cloud.services.get(Neutron.name)
    if agents is None or servers is None or len(agents.hosts) < 2:
        return False
    return NeutronOptions.model_validate(servers.options).dhcp_agents_per_network == 1
