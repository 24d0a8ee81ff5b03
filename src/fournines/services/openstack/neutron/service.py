"""Neutron's servers: API, RPC, periodic work; ML2 with Open vSwitch and VXLAN. Agents are other services."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pydantic import Field, NonNegativeInt, PositiveInt, field_validator

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.resources import Resource
from fournines.model.steps import Command, Obstacle, Step
from fournines.services import Options, Remark, Said
from fournines.services.instance_ha.onhost.instance_ha_rule import MAINTAINED
from fournines.services.openstack.common import admin_steps, removed_hosts
from fournines.services.openstack.common import database as _database
from fournines.services.openstack.common import oslo as _oslo
from fournines.services.openstack.common.base import (
    BUS,
    NEEDS,
    Api,
    OpenStack,
    Worker,
    lone_worker,
    without_lone_worker,
)
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.neutron.agent import agents
from fournines.services.sizing import sizes
from fournines.services.supervision import stale_heartbeats
from fournines.state import Vault

_CONF = "/etc/neutron/neutron.conf"
_ML2 = "/etc/neutron/plugins/ml2/ml2_conf.ini"
_VXLAN = 50
"""Bytes of each packet between hosts that are none of its guest's."""
_PERIODIC = "neutron-periodic-workers"
_ARGUMENTS = f"--config-file={_CONF} --config-file={_ML2}"


class NeutronOptions(Options):
    processes: PositiveInt | None = None
    """Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt = 8
    rpc_workers: PositiveInt | None = None
    """Processes that answer agents. Default: as for `processes`."""
    rpc_state_report_workers: NonNegativeInt | None = None
    """Processes that only take agents' heartbeats, so that busy RPC workers do not make agents look dead. Default: 1
    or 2, by the controllers' cores and memory; 0 in a lab."""
    dhcp_agents_per_network: PositiveInt = 2
    max_l3_agents_per_router: int = Field(default=3, ge=0)
    """Network hosts that have each router ready. 0: all of them."""

    @field_validator("max_l3_agents_per_router")
    @classmethod
    def _more_than_one(cls, number: int) -> int:
        if number == 1:
            raise ValueError("with 1 each router is lost with its host: 2 at least, or 0 for all")
        return number


class Neutron(OpenStack):
    """Facts: described (hosts of L3 agents that somebody described -> that description), silent (as `_unheard` has it),
    closed (agents that are to do nothing -> their description)."""

    name = user = "neutron"
    needs = (*NEEDS, BUS, Needs("nova", "any", soft=True))
    endpoints = (Endpoint("neutron", 9696, "", "network"),)
    oslo = (
        *("neutron", "neutron.agent", "neutron.base.agent", "neutron.db", "neutron.extensions", "neutron.ml2"),
        *("nova.auth", "placement.auth", "oslo.privsep"),
        *_oslo.DAEMONS,
    )
    packages = ("neutron-api",)
    options = NeutronOptions
    database = Database(
        service="neutron",
        schemas=("neutron",),
        package="neutron-common",
        conf=_CONF,
        migrate=f"neutron-db-manage {_ARGUMENTS} upgrade heads",
    )
    log_units = ("neutron-api.service", "neutron-workers.service", f"{_PERIODIC}.service")
    helpers = (f"{_PERIODIC}.service",)

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return _database.facts(
            "its agents",
            cloud,
            host,
            described="SELECT host, description FROM neutron.agents"
            " WHERE `binary` = 'neutron-l3-agent' AND description > ''",
            silent=stale_heartbeats.query("neutron.agents", "heartbeat_timestamp", cloud.timers.agent_down),
            closed="SELECT CONCAT(`binary`, ' on ', host), COALESCE(description, '') FROM neutron.agents"
            " WHERE NOT admin_state_up",
        )

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        yield from stale_heartbeats.remarks(self.name, facts)
        told = _database.told(facts[self.name])
        for agent, reason in sorted(told.get("closed", {}).items()):
            if not reason.startswith(MAINTAINED):
                yield Remark(f"neutron: {agent} does nothing, for somebody disabled it: {reason or 'no reason'}")

    def apis(self, cloud: Cloud) -> Iterable[Api]:
        options = NeutronOptions.model_validate(cloud.services[self.name].options)
        yield Api(
            unit="neutron-api",
            endpoint="neutron",
            application="/usr/bin/neutron-api",
            processes=options.processes or sizes(cloud).workers,
            threads=options.threads,
            first="GET /v2.0/networks",
            # The hash ring of its processes is told apart by when they were started.
            options={"pyargv": _ARGUMENTS, "start-time": "%t"},
        )

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        if _single_process(cloud):
            yield lone_worker("neutron-workers", "neutron_workers.py", _ARGUMENTS)
            return
        command = f"/usr/bin/neutron-rpc-server {_ARGUMENTS}"
        yield Worker(unit="neutron-workers", command=command, processes=sum(_rpc_workers(cloud)))
        yield Worker(unit=_PERIODIC, command=f"/usr/bin/{_PERIODIC} {_ARGUMENTS}")

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        return self.log_units[:-1] if _single_process(cloud) else self.log_units

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from super().resources(cloud, host, vault)
        yield from without_lone_worker(cloud, "neutron_workers.py")

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        yield _forgotten(cloud, vault)

    def obstacles(self, cloud: Cloud, vault: Vault) -> Iterable[Obstacle]:
        """Routers are where Neutron knows an agent, whatever the cloud file says; their tunnels would be closed."""
        down = cloud.timers.agent_down
        agents = removed_hosts.working(
            cloud, "neutron.agents", "heartbeat_timestamp", down, "neutron-l3-agent", "neutron-l3"
        )
        yield from _database.obstacles(
            cloud,
            "SELECT CONCAT(s.host, ' is no network host by the cloud file, and Neutron uses it: it has ',"
            " (SELECT COUNT(*) FROM neutron.routerl3agentbindings b WHERE b.l3_agent_id = s.id), ' routers')"
            f" FROM {agents} AND s.admin_state_up",
            "floating IPs would be dead where it routes. Put it back into the file; nines maintain HOST has others "
            f"route; then switch it off, take it out of the file, and run this again after {down} s. One that has lost "
            "only a role: see docs/maintenance.md",
        )
        limit = _tunnel_mtu(cloud) - _VXLAN
        yield from _database.obstacles(
            cloud,
            "SELECT CONCAT(COUNT(*), ' networks let guests send ', MAX(n.mtu), ' bytes, and"
            f" {limit} pass between hosts') FROM neutron.networks n JOIN neutron.networksegments s"
            f" WHERE s.network_id = n.id AND s.network_type = 'vxlan' AND n.mtu > {limit} HAVING COUNT(*) > 0",
            f"leave the mtu of the tunnel network as it was; or first openstack network set --mtu {limit} NETWORK for "
            "each, and have its guests ask for their addresses again",
        )

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        options = NeutronOptions.model_validate(cloud.services[self.name].options)
        tunnel = _tunnel_mtu(cloud)
        rpc_workers, report_workers = _rpc_workers(cloud)
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "host": host.name,
                    "core_plugin": "ml2",
                    "service_plugins": ["router", "segments"],
                    "transport_url": _oslo.transport_url(cloud, vault, self.name),
                    "auth_strategy": "keystone",
                    "rpc_workers": rpc_workers,
                    "rpc_state_report_workers": report_workers,
                    "dhcp_agents_per_network": options.dhcp_agents_per_network,
                    "l3_ha": True,
                    "max_l3_agents_per_router": options.max_l3_agents_per_router,
                    # Every router is ready on several hosts. With it the server takes a router away from an agent that
                    # is dead, cannot give it to another one (26.0), and tries again for ever: floating IPs that VRRP
                    # had moved in 3 s went dark for a minute.
                    "allow_automatic_l3agent_failover": False,
                    "global_physnet_mtu": tunnel,
                    "rpc_response_timeout": cloud.timers.rpc_response,
                    "agent_down_time": cloud.timers.agent_down,
                    "notify_nova_on_port_status_changes": True,
                    "notify_nova_on_port_data_changes": True,
                },
                "agent": {"report_interval": cloud.timers.agent_report},
                "database": _database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": _oslo.auth_token(cloud, vault, self.name),
                "nova": {"endpoint_type": "internal", **_oslo.client(cloud, vault, self.name)},
                "placement": {"endpoint_type": "internal", **_oslo.client(cloud, vault, self.name)},
                "oslo_concurrency": {"lock_path": "/run/lock/neutron"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **_oslo.messaging(cloud),
            },
            _ML2: {
                "ml2": {
                    "type_drivers": ["flat", "vlan", "vxlan"],
                    "tenant_network_types": "vxlan",
                    "mechanism_drivers": ["openvswitch", "l2population"],
                    "extension_drivers": "port_security",
                    "path_mtu": tunnel,
                    "physical_network_mtus": f"external:{cloud.networks['external'].mtu}"
                    if "external" in cloud.networks
                    else "",
                },
                "ml2_type_flat": {"flat_networks": "*"},
                "ml2_type_vlan": {"network_vlan_ranges": "external"},
                # Each of its processes reads them all when it starts: four times as many took 20 MB more there.
                "ml2_type_vxlan": {"vni_ranges": "1:16384"},
                "securitygroup": {"firewall_driver": "openvswitch"},
            },
        }


def _rpc_workers(cloud: Cloud) -> tuple[int, int]:
    """Processes for RPC, and for state reports."""
    options, default = NeutronOptions.model_validate(cloud.services[Neutron.name].options), sizes(cloud)
    reports = options.rpc_state_report_workers
    return options.rpc_workers or default.workers, default.state_report_workers if reports is None else reports


def _single_process(cloud: Cloud) -> bool:
    """Whether one process of ours does the RPC and the periodic work, in place of upstream's two programs."""
    return cloud.profile.resource_patches and _rpc_workers(cloud) == (1, 0)


def _tunnel_mtu(cloud: Cloud) -> int:
    return cloud.networks["tunnel" if "tunnel" in cloud.networks else "management"].mtu


def _forgotten(cloud: Cloud, vault: Vault) -> Step:
    """Agents of hosts that left the cloud, or have other roles now: to Neutron a router that had one of them is still
    on enough hosts, so that the next one to fail may be its last."""
    hosts = [host.name for host in cloud.hosts]
    own = agents(cloud)
    names = ", ".join(f"'{name}'" for name in hosts)
    elsewhere = f"host NOT IN ({names})" + "".join(
        f" OR `binary` = '{agent.binary}' AND host NOT IN ({removed_hosts.names(cloud, name)})"
        for name, agent in own.items()
    )
    # By then the servers have given its networks to other DHCP agents.
    silent = f"heartbeat_timestamp < UTC_TIMESTAMP() - INTERVAL {cloud.timers.network_reassigned():.0f} SECOND"
    return admin_steps.step(
        cloud,
        vault,
        name="forget network agents of hosts that left",
        done=admin_steps.alike(
            "agents of this cloud's hosts alone",
            [f"SELECT 1 FROM neutron.agents WHERE ({elsewhere}) AND {silent}"],
        ),
        program="neutron_agents_gone.py",
        timeout=1800,
        neutron=admin_steps.url(cloud, Neutron.name),
        hosts=hosts,
        having={agent.binary: [host.name for host in cloud.services[name].hosts] for name, agent in own.items()},
    )
