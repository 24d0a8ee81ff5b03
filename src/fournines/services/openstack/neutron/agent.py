"""What Neutron's agents have in common: one file of how they reach the cloud, and what the host was found to have.

None of them has a password of the database: they ask Neutron's RPC servers through the broker.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable, Mapping
from typing import ClassVar

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.resources import File, Resource
from fournines.programs import on_host
from fournines.services import catalogue
from fournines.services.openstack.common import oslo
from fournines.services.openstack.common.base import BUS, OpenStack, Worker
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron import fork_server, openvswitch
from fournines.state import Vault

NEUTRON = Needs("neutron", "any", soft=True, first=True)
"""Who goes on without it; nothing new is made then. An agent that starts before it hangs in requests for a minute."""
_PARENT = Needs("neutron-parent", "local", soft=True, optional=True)
_CONF = "/etc/neutron/fournines-agent.conf"
OSLO = (
    *("neutron", "neutron.agent", "neutron.base.agent", "neutron.db", "neutron.extensions", "oslo.privsep"),
    *oslo.DAEMONS,
)
"""Namespaces of options that all of them take."""
GUESTS_QUESTIONS: Sections = {
    "metadata_rate_limiting": {
        "rate_limit_enabled": True,
        **{f"{window}_window_duration": 10 for window in ("base", "burst")},
        **{f"{window}_query_rate_limit": 200 for window in ("base", "burst")},
    }
}
"""Of agents that start proxies for metadata: how often one guest may ask in so many seconds. One that boots asks up to
a hundred times; one that asks on end would keep others from their keys."""
GUESTS_QUESTIONS_OSLO = "neutron.ovn.metadata.agent"
"""These agents take those options too, and do not list them."""


class NeutronAgent(OpenStack):
    """An agent on every host of its roles, under its upstream unit's name."""

    part_of = user = "neutron"
    needs = (Needs("openvswitch", "local"), _PARENT, BUS, NEUTRON)
    binary: ClassVar[str]
    """Name of its program and of its unit, and as Neutron's API calls it."""
    started_by: ClassVar[str | None] = None
    """A program of ours under `onhost/`, where that must not be upstream's own."""
    conf: ClassVar[str]
    """Path of its own configuration file."""

    @abstractmethod
    def sections(self, cloud: Cloud, host: Host, vault: Vault) -> Sections:
        """Content of its own file."""

    def namespaces(self, path: str) -> tuple[str, ...]:
        return OSLO if path == _CONF else self.oslo

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        return {_CONF: _shared(cloud, host, vault), self.conf: self.sections(cloud, host, vault)}

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from super().resources(cloud, host, vault)
        if _PARENT.target not in cloud.services:
            yield from fork_server.removal()

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        files = " ".join(f"--config-file={path}" for path in (_CONF, self.conf, openvswitch.FOUND))
        program = None
        if self.started_by:
            content = f"#!/usr/bin/python3\n{on_host(self.started_by)}"
            program = File(path=f"/usr/local/lib/fournines/{self.binary}", content=content, mode=0o755)
        yield Worker(
            unit=self.binary,
            command=f"{program.path if program else f'/usr/bin/{self.binary}'} {files}",
            program=program,
            notifies=False,
            after=(openvswitch.UNIT, *([fork_server.UNIT] if _PARENT.target in cloud.services else [])),
            leaves_children=True,
        )


def agents(cloud: Cloud) -> Mapping[str, NeutronAgent]:
    """Those that the cloud has, by the names of their services."""
    known = {name: catalogue().get(name) for name in cloud.services}
    return {name: service for name, service in known.items() if isinstance(service, NeutronAgent)}


def _shared(cloud: Cloud, host: Host, vault: Vault) -> Sections:
    return {
        "DEFAULT": {
            "use_stderr": True,
            "host": host.name,
            "state_path": "/var/lib/neutron",
            "interface_driver": "openvswitch",
            "transport_url": oslo.transport_url(cloud, vault, "neutron"),
            "rpc_response_timeout": cloud.timers.rpc_response,
            # Each answer that does not come doubles an agent's patience, until it is started again: up to 10 min by
            # default. If a server then dies with its question, the host's new ports stay dark as long.
            "rpc_response_max_timeout": 4 * cloud.timers.rpc_response,
        },
        "agent": {
            "report_interval": cloud.timers.agent_report,
            # A dnsmasq or keepalived that has ended is missed for as long; a minute by default.
            "check_child_processes_interval": 5,
            "root_helper": "sudo neutron-rootwrap /etc/neutron/rootwrap.conf",
        },
        "oslo_concurrency": {"lock_path": "/run/lock/neutron"},
        **oslo.messaging(cloud),
    }
