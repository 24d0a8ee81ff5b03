"""Neutron's OVN metadata agent, which serves 169.254.169.254 to the guests of its own compute host."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.resources import Resource
from fournines.model.steps import Command
from fournines.model.strategies import LOCAL
from fournines.services.openstack.common.base import OpenStack, Worker
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron import agent, metadata
from fournines.services.ovn import common, controller
from fournines.services.ovn.common import OvnService
from fournines.state import Vault

BINARY = "neutron-ovn-metadata-agent"
_CONF = "/etc/neutron/neutron_ovn_metadata_agent.ini"


class OvnMetadata(OvnService, OpenStack):
    name = "ovn-metadata"
    part_of = user = "neutron"
    roles = ("compute",)
    strategies = (LOCAL,)
    needs = (Needs("ovn-controller", "local"),)
    oslo = ("neutron.ovn.metadata.agent", "neutron.ml2.ovn", *agent.OSLO)
    # The package depends on neither of the programs that the agent runs.
    packages = (BINARY, "haproxy", "iptables")
    log_units = (f"{BINARY}.service",)
    restart_impact = "the host's guests get no metadata until the agent is back"

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield common.client_user(self.user)
        yield from super().resources(cloud, host, vault)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        yield Worker(
            unit=BINARY,
            command=f"/usr/bin/{BINARY} --config-file={_CONF}",
            notifies=False,
            listens=False,
            after=(controller.UNIT,),
            leaves_children=True,
        )

    def health(self, cloud: Cloud, host: Host) -> Command:
        return Command.piped(
            "connected.py",
            str(common.CHASSIS_PORT),
            *self.log_units,
            awaits="the metadata agent to connect to the southbound database",
            timeout=8,
        )

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "host": host.name,
                    "state_path": "/var/lib/neutron",
                    # It delays its heartbeats by up to a third of this.
                    "agent_down_time": cloud.timers.agent_down,
                    **metadata.nova_options(cloud, vault),
                },
                "agent": agent.CHILD_OPTIONS,
                "ovn": {
                    **common.client_options(cloud, "sb", common.CHASSIS_PORT, common.CHASSIS_PEM),
                    "ovsdb_probe_interval": 1000 * cloud.timers.ovn_slow_probe,
                },
                "ovs": {"ovsdb_connection": "tcp:127.0.0.1:6640"},
                "oslo_concurrency": {"lock_path": "/run/lock/neutron"},
                **agent.METADATA_RATE_LIMIT,
            }
        }
