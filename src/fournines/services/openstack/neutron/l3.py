"""Neutron's L3 agents with HA routers: VRRP makes each router active on one network host, standby on the others."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Resource, Sysctl
from fournines.model.steps import Command
from fournines.model.strategies import ROUTED
from fournines.services import Options
from fournines.services.facts import Facts
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron.agent import METADATA_RATE_LIMIT, METADATA_RATE_LIMIT_OSLO, OSLO, NeutronAgent
from fournines.services.protocols import Monitored
from fournines.state import Vault

_NEIGHBOURS = {"gc_thresh2": 32768, "gc_thresh3": 65536}
"""Limits of the kernel's neighbour table, which all routers of a host share. With the defaults of 512 and 1024, a few
hundred guests overflow the table and intermittently lose connectivity."""


class L3Options(Options):
    spread: bool = False
    """Whether new routers are spread evenly over the network hosts, by one failover in their first two minutes.
    Otherwise a router is active on the host that configures it first, which may be the same for all."""


class RouterFacts(Facts):
    ready: Sequence[str] = ()
    """The IDs of the routers on this host."""
    active: Sequence[str] = ()
    vrrp: Sequence[str] = ()
    """Those whose keepalived runs, so that they can take over."""
    offered: bool = False
    """With OVN: Neutron may schedule routers here."""


class NeutronL3(NeutronAgent, Monitored):
    name = "neutron-l3"
    roles = ("network",)
    strategies = (ROUTED,)
    binary = "neutron-l3-agent"
    launcher = "neutron_l3_agent.py"
    conf = "/etc/neutron/l3_agent.ini"
    oslo = ("neutron.l3.agent", METADATA_RATE_LIMIT_OSLO, *OSLO)
    packages = (binary, "conntrack")
    restart_impact = "changes to routers and floating IPs wait; traffic continues"
    log_units = (f"{binary}.service",)
    primary = "router"
    options = L3Options
    # The agent starts its own instances for each router.
    masked = ("keepalived.service", "radvd.service")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from super().resources(cloud, host, vault)
        # Kernel-wide: a container cannot set them.
        if not host.container:
            for version in ("ipv4", "ipv6"):
                for key, limit in _NEIGHBOURS.items():
                    # Many sites boot their hosts with IPv6 disabled.
                    yield Sysctl(key=f"net.{version}.neigh.default.{key}", value=str(limit), optional=version == "ipv6")

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command.piped("l3_facts.py", awaits="the router list")

    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        options = {"agent_mode": "legacy", "ha_vrrp_advert_int": cloud.timers.vrrp_advert}
        extensions = ["fip_qos", "gateway_ip_qos", "port_forwarding"]
        return {"DEFAULT": options, "agent": {"extensions": extensions}, **METADATA_RATE_LIMIT}
