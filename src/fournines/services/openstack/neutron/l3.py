"""Neutron's L3 agents: each router ready on every network host, active on one of them, by VRRP."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import Cloud, Host
from fournines.model.resources import Resource, Sysctl
from fournines.model.steps import Command
from fournines.model.strategies import ROUTED
from fournines.programs import on_host
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron.agent import GUESTS_QUESTIONS, GUESTS_QUESTIONS_OSLO, OSLO, NeutronAgent
from fournines.state import Vault

_NEIGHBOURS = {"gc_thresh2": 32768, "gc_thresh3": 65536}
"""Neighbours that the kernel knows, in all routers of the host together: with more, old ones go early, and no new one
comes. By default 512 and 1024: with some hundred guests they are cut off now and then."""


class NeutronL3(NeutronAgent):
    """Facts: ready (ids of the routers that the host has), active (of those, the ones that it is active for)."""

    name = "neutron-l3"
    roles = ("network",)
    strategies = (ROUTED,)
    binary = "neutron-l3-agent"
    started_by = "neutron_l3_agent.py"
    conf = "/etc/neutron/l3_agent.ini"
    oslo = ("neutron.l3.agent", GUESTS_QUESTIONS_OSLO, *OSLO)
    packages = (binary, "conntrack")
    log_units = (f"{binary}.service",)
    primary = "router"
    # One instance a router is its own business.
    masked = ("keepalived.service", "radvd.service")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from super().resources(cloud, host, vault)
        # Kernel-wide: a container cannot set them.
        if not host.container:
            for version in ("ipv4", "ipv6"):
                for key, most in _NEIGHBOURS.items():
                    # Many start their hosts without IPv6.
                    yield Sysctl(key=f"net.{version}.neigh.default.{key}", value=str(most), optional=version == "ipv6")

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="its routers", argv=("python3", "-IS", "-"), stdin=on_host("l3_facts.py"))

    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        own = {"agent_mode": "legacy", "ha_vrrp_advert_int": cloud.timers.vrrp_advert}
        return {"DEFAULT": own, **GUESTS_QUESTIONS}
