"""Neutron's DHCP agents: active/active, with `services.neutron.dhcp_agents_per_network` agents for each network."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Resource, Sysctl
from fournines.model.strategies import SPREAD
from fournines.services.openstack.common.base import Worker
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron.agent import METADATA_RATE_LIMIT, METADATA_RATE_LIMIT_OSLO, OSLO, NeutronAgent
from fournines.services.openstack.neutron.service import Neutron, NeutronOptions
from fournines.state import Vault

_DNSMASQ_CONF = "/run/neutron-dnsmasq.conf"
"""Additional options of every dnsmasq, written at each start of the agent."""
_RESOLVED = "/run/systemd/resolve/resolv.conf"
"""The real servers of systemd-resolved. Its stub in /etc/resolv.conf is unreachable from a network's namespace."""


class NeutronDhcp(NeutronAgent):
    name = "neutron-dhcp"
    roles = ("network",)
    strategies = (SPREAD,)
    binary = "neutron-dhcp-agent"
    conf = "/etc/neutron/dhcp_agent.ini"
    oslo = ("neutron.dhcp.agent", METADATA_RATE_LIMIT_OSLO, *OSLO)
    packages = (binary,)
    restart_impact = "new guests wait for DHCP; existing ones are still served"
    log_units = (f"{binary}.service",)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from super().resources(cloud, host, vault)
        # Each network's dnsmasq needs one of root's instances, of which there are 128 by default.
        if not host.container:
            yield Sysctl(key="fs.inotify.max_user_instances", value="32768")

    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        options = _options(cloud)
        servers = [str(address) for address in options.resolvers]
        return {
            "DEFAULT": {
                "enable_isolated_metadata": True,
                "resync_interval": 5,
                "dns_domain": options.dns_domain,
                "dnsmasq_config_file": _DNSMASQ_CONF,
                **({"dnsmasq_dns_servers": servers} if servers else {"dnsmasq_local_resolv": True}),
            },
            **METADATA_RATE_LIMIT,
        }

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        # dnsmasq refuses a `resolv-file` in a folder that does not exist.
        options = f"test ! -e {_RESOLVED} || echo resolv-file={_RESOLVED}"
        if "designate" in cloud.services:
            # Neutron names a port that it publishes only in its network's zone. Nova's metadata uses `dns_domain`.
            options += "; echo expand-hosts"
        command = f"/bin/sh -c '({options}) >{_DNSMASQ_CONF}'"
        return (replace(worker, precondition=command) for worker in super().workers(cloud))


def _options(cloud: Cloud) -> NeutronOptions:
    return NeutronOptions.model_validate(cloud.services[Neutron.name].options)


def one_agent_per_network(cloud: Cloud) -> bool:
    """Whether each network has one DHCP agent although there are more. Only then do clients wait for a failover."""
    agents, servers = cloud.services.get(NeutronDhcp.name), cloud.services.get(Neutron.name)
    if agents is None or servers is None or len(agents.hosts) < 2:
        return False
    return NeutronOptions.model_validate(servers.options).dhcp_agents_per_network == 1
