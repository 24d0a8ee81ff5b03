"""The base class of Neutron's agents, and the configuration file that they share.

Agents have no database password: they call Neutron's RPC servers through RabbitMQ.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable, Mapping
from typing import ClassVar

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource
from fournines.programs import on_host
from fournines.services import services_in
from fournines.services.openstack.common import oslo
from fournines.services.openstack.common.base import BUS, OpenStack, Worker
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron import fork_server, openvswitch
from fournines.services.openstack.neutron.backend import chooses_ovn
from fournines.state import Vault

NEUTRON = Needs("neutron", "any", soft=True, first=True)
"""Agents keep forwarding without the server, but apply no changes. One that starts first blocks in RPC for a minute."""
_FORK_SERVER = Needs("neutron-parent", "local", soft=True, optional=True)
_CONF = "/etc/neutron/fournines-agent.conf"
OSLO = (
    *("neutron", "neutron.agent", "neutron.base.agent", "neutron.db", "neutron.extensions", "oslo.privsep"),
    *oslo.DAEMONS,
)
"""The oslo.config namespaces of all agents."""
CHILD_OPTIONS: oslo.Options = {
    # How soon a dead dnsmasq or keepalived is noticed; a minute by default.
    "check_child_processes_interval": 5,
    "root_helper": "sudo neutron-rootwrap /etc/neutron/rootwrap.conf",
}
METADATA_RATE_LIMIT: Sections = {
    "metadata_rate_limiting": {
        "rate_limit_enabled": True,
        **{f"{window}_window_duration": 10 for window in ("base", "burst")},
        **{f"{window}_query_rate_limit": 200 for window in ("base", "burst")},
    }
}
"""Requests per guest and window, for agents that start metadata proxies. A booting guest sends up to 100. Without a
limit, one guest could keep the others from fetching their SSH keys."""
METADATA_RATE_LIMIT_OSLO = "neutron.ovn.metadata.agent"
"""The namespace that lists those options: the L3 and DHCP agents accept them without listing them."""


class NeutronAgent(OpenStack, Scheduled):
    """An agent on every host of its roles, under its upstream unit's name."""

    part_of = user = "neutron"
    needs = (Needs("openvswitch", "local"), _FORK_SERVER, BUS, NEUTRON)
    binary: ClassVar[str]
    """The name of its program, of its unit, and in Neutron's API."""
    launcher: ClassVar[str | None] = None
    """The on-host program that replaces upstream's launcher, if any."""
    conf: ClassVar[str]
    """Path of its own configuration file."""

    @abstractmethod
    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        """The content of `conf`."""

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        return not chooses_ovn(chosen)

    def namespaces(self, path: str) -> tuple[str, ...]:
        return OSLO if path == _CONF else self.oslo

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        return {_CONF: _shared(cloud, host, vault), self.conf: self.sections(cloud, host, vault)}

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from super().resources(cloud, host, vault)
        if _FORK_SERVER.target not in cloud.services:
            yield from fork_server.removal()

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        files = " ".join(f"--config-file={path}" for path in (_CONF, self.conf, openvswitch.DETECTED_CONF))
        program = None
        if self.launcher:
            content = f"#!/usr/bin/python3\n{on_host(self.launcher)}"
            program = File(path=f"/usr/local/lib/fournines/{self.binary}", content=content, mode=0o755)
        yield Worker(
            unit=self.binary,
            command=f"{program.path if program else f'/usr/bin/{self.binary}'} {files}",
            program=program,
            notifies=False,
            after=(openvswitch.UNIT, *([fork_server.UNIT] if _FORK_SERVER.target in cloud.services else [])),
            leaves_children=True,
        )


def agents(cloud: Cloud) -> Mapping[str, NeutronAgent]:
    """The cloud's agents, by service name."""
    return {name: service for name, service in services_in(cloud).items() if isinstance(service, NeutronAgent)}


def _shared(cloud: Cloud, host: Host, vault: Vault) -> Sections:
    return {
        "DEFAULT": {
            "use_stderr": True,
            "host": host.name,
            "state_path": "/var/lib/neutron",
            "interface_driver": "openvswitch",
            "transport_url": oslo.transport_url(cloud, vault, "neutron"),
            "rpc_response_timeout": cloud.timers.rpc_response,
            # Each RPC timeout doubles the agent's timeout until it restarts, by default up to 10 minutes. If a server
            # then dies during a call, the host's new ports stay down for that long.
            "rpc_response_max_timeout": 4 * cloud.timers.rpc_response,
        },
        "agent": {"report_interval": cloud.timers.agent_report, **CHILD_OPTIONS},
        "oslo_concurrency": {"lock_path": "/run/lock/neutron"},
        **oslo.messaging(cloud),
    }
