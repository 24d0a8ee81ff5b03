"""Neutron's servers: API, RPC and periodic workers, with ML2. The agents and OVN are separate services."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Literal

from pydantic import Field, IPvAnyAddress, NonNegativeInt, PositiveInt, field_validator

from fournines.model.cloud import Cloud, Endpoint, Host, Needs, Strategy
from fournines.model.protocols import ConfigError, FailsOver, Upgradable, Validated
from fournines.model.resources import Resource
from fournines.model.steps import Command, PreflightCheck, Step
from fournines.services import FactsByHost, StatusLine, Upgrade
from fournines.services.instance_ha.onhost.instance_ha_rule import MAINTAINED
from fournines.services.openstack import host_roles
from fournines.services.openstack.common import admin_steps, database, oslo, removed_hosts
from fournines.services.openstack.common.base import (
    BUS,
    NEEDS,
    ApiOptions,
    OpenStack,
    Worker,
    WsgiApp,
    single_process_removal,
    single_process_worker,
)
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import DAEMONS, Sections
from fournines.services.openstack.designate import neutron as dns
from fournines.services.openstack.neutron import backend, physical, provider_networks
from fournines.services.openstack.neutron.agent import agents
from fournines.services.openstack.neutron.pool import pool
from fournines.services.ovn import common as ovn
from fournines.services.ovn import ml2, sync
from fournines.services.protocols import Monitored
from fournines.services.sizing import sizes
from fournines.services.supervision import stale_heartbeats
from fournines.state import Vault

_CONF = "/etc/neutron/neutron.conf"
_ML2 = "/etc/neutron/plugins/ml2/ml2_conf.ini"
_MAINTENANCE = "neutron-ovn-maintenance-worker"
_AGENT_OPTIONS = ("rpc_workers", "rpc_state_report_workers", "dhcp_agents_per_network", "max_l3_agents_per_router")
_PERIODIC = "neutron-periodic-workers"
_LABEL = "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
_DOMAIN = rf"^({_LABEL}\.)*[a-z]([a-z0-9-]{{0,61}}[a-z0-9])?$"
_ARGUMENTS = f"--config-file={_CONF} --config-file={_ML2}"
_AGENT_ML2: Sections = {
    # Each process reads all VNIs at start: a range four times as large costs 20 MB more per process.
    "ml2_type_vxlan": {"vni_ranges": "1:16384"},
    "securitygroup": {"firewall_driver": "openvswitch"},
}


class NeutronOptions(ApiOptions):
    backend: Literal["openvswitch", "ovn"] = "openvswitch"
    """Neutron's Open vSwitch, L3 and DHCP agents, or OVN. It cannot be changed once the cloud is built."""
    distributed_floating_ips: bool = True
    """With OVN: a floating IP is served by its guest's own host, so every compute host needs the external network."""
    rpc_workers: PositiveInt | None = None
    """Processes that serve agents' RPC calls. Default: as for `processes`."""
    rpc_state_report_workers: NonNegativeInt | None = None
    """Processes that only handle agents' heartbeats, so that busy RPC workers do not make agents look dead. Default: 1
    or 2, by the controllers' cores and memory; 0 in a lab."""
    dhcp_agents_per_network: PositiveInt = 2
    """DHCP agents that serve each network at once."""
    max_l3_agents_per_router: int = Field(default=3, ge=0)
    """Network hosts for each router, active and standby together. 0: all of them."""
    ports_per_page: NonNegativeInt = 1000
    """The page size of a port list without `limit`. 0: one page, which times out with tens of thousands of ports."""
    dns_domain: str = Field(default="openstack.internal", pattern=_DOMAIN, max_length=190)
    """Guests on one network resolve each other as NAME and NAME.DOMAIN. `openstacklocal` turns that off."""
    resolvers: tuple[IPvAnyAddress, ...] = ()
    """DNS servers for guests on subnets without their own. Default: those of the network hosts; with OVN, of the
    controllers. Queries leave through the project's router, so the servers must be reachable from the external
    network."""

    @field_validator("max_l3_agents_per_router")
    @classmethod
    def _more_than_one(cls, number: int) -> int:
        if number == 1:
            raise ValueError("with 1 each router is lost with its host; use at least 2, or 0 for all")
        return number


class Neutron(OpenStack, FailsOver, Validated, Upgradable, Monitored):
    """Facts: `described` (host -> description of its L3 agent, if set), `silent` (see `stale_heartbeats.query`),
    `closed` (agent with `admin_state_up=false` -> its description)."""

    name = user = "neutron"
    needs = (*NEEDS, BUS, Needs("nova", "any", soft=True), dns.NEEDED)
    endpoints = (Endpoint("neutron", 9696, "", "network"),)
    oslo = (
        *("neutron", "neutron.agent", "neutron.base.agent", "neutron.db", "neutron.extensions", "neutron.ml2"),
        *("neutron.ml2.ovn", "nova.auth", "placement.auth", "oslo.privsep"),
        *DAEMONS,
    )
    packages = ("neutron-api",)
    options = NeutronOptions
    settings: NeutronOptions
    database = Database.of(
        "neutron",
        conf=_CONF,
        migrate=f"neutron-db-manage {_ARGUMENTS} upgrade heads",
        # Running agents ignore an update whose revision is not above the one that they have cached.
        after_restore="UPDATE neutron.standardattributes SET revision_number = revision_number + UNIX_TIMESTAMP();"
        + sync.after_restore("neutron"),
    )
    upgrade = Upgrade(
        packages=("neutron-",),
        major=26,
        order=60,
        check=f"neutron-status {_ARGUMENTS} upgrade check",
        expand=f"neutron-db-manage {_ARGUMENTS} upgrade --expand",
    )
    log_units = ("neutron-api.service", "neutron-workers.service", f"{_PERIODIC}.service", f"{_MAINTENANCE}.service")
    helpers = log_units[2:]

    def needs_for(self, strategy: Strategy, options: Mapping[str, object]) -> Iterable[Needs]:
        return (*self.needs, *(ovn.NEEDS if options["backend"] == backend.OVN else ()))

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        """Not by Neutron's `pagination_max_limit`: that also pages the QoS rule types, which fails with HTTP 500."""
        size = self.settings.ports_per_page
        return replace(endpoint, page_sizes=(("/v2.0/ports", size),)) if size else endpoint

    def oslo_groups(self, cloud: Cloud) -> Iterable[tuple[str, str]]:
        return dns.oslo_groups(cloud)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        yield from super().validate(cloud)
        for key in _AGENT_OPTIONS if backend.uses_ovn(cloud) else ():
            if cloud.services[self.name].options[key] != NeutronOptions.model_fields[key].default:
                yield ConfigError(("services", self.name, key), f"services.neutron.{key}: OVN has no agents; remove it")
        for name, network in cloud.provider_networks.items():
            try:
                pool(cloud, network)
            except ValueError as error:
                if provider_networks.maintained(cloud, network):
                    yield ConfigError(
                        ("provider_networks", name), f"provider_networks.{name}: {error}; use a larger cidr"
                    )

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return database.facts(
            "Neutron's agent list",
            cloud,
            host,
            described="SELECT host, description FROM neutron.agents"
            " WHERE `binary` = 'neutron-l3-agent' AND description > ''",
            silent=stale_heartbeats.query("neutron.agents", "heartbeat_timestamp", cloud.timers.agent_down),
            closed="SELECT CONCAT(`binary`, ' on ', host), COALESCE(description, '') FROM neutron.agents"
            " WHERE NOT admin_state_up",
        )

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        yield from stale_heartbeats.status_lines(self.name, facts)
        found = database.first_facts(facts[self.name])
        for agent, reason in sorted(found.get("closed", {}).items()):
            if not reason.startswith(MAINTAINED):
                text = f"neutron: {agent} is disabled (admin_state_up=false): {reason or 'no reason given'}"
                yield StatusLine(text, code="NEUTRON-AGENT-DISABLED")

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield self.api(
            cloud,
            ml2.APPLICATION if backend.uses_ovn(cloud) else "/usr/bin/neutron-api",
            warm_up="GET /v2.0/networks",
            # Neutron identifies the hash ring of its workers by their start time.
            options={"pyargv": _ARGUMENTS, "start-time": "%t"},
        )

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        if backend.uses_ovn(cloud):
            for name in (_PERIODIC, _MAINTENANCE):
                yield Worker(unit=name, command=f"/usr/bin/{name} {_ARGUMENTS}", listens=False)
            return
        if _single_process(cloud):
            yield single_process_worker("neutron-workers", "neutron_workers.py", _ARGUMENTS)
            return
        command = f"/usr/bin/neutron-rpc-server {_ARGUMENTS}"
        yield Worker(unit="neutron-workers", command=command, processes=sum(_rpc_workers(cloud)))
        yield Worker(unit=_PERIODIC, command=f"/usr/bin/{_PERIODIC} {_ARGUMENTS}", listens=False)

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        return (self.log_units[0], *(f"{worker.unit}.service" for worker in self.workers(cloud)))

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from ml2.resources() if backend.uses_ovn(cloud) else ()
        yield from host_roles.policy(self.name)
        yield from super().resources(cloud, host, vault)
        yield from single_process_removal(cloud, "neutron_workers.py")

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        if backend.uses_ovn(cloud):
            repair = f"neutron-ovn-db-sync-util {_ARGUMENTS} --ovn-neutron_sync_mode=repair"
            # While the API serves, it would take the ports of concurrent requests for stale ones and delete them.
            yield replace(sync.step(cloud, self.name, "standardattributes", repair), when="before")
        yield provider_networks.step(cloud, vault)
        yield _delete_removed_agents(cloud, vault)

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        """An L3 agent hosts routers whatever the cloud file says, and the firewall would block its tunnels."""
        yield from ml2.backend_obstacles(cloud)
        down, tunnels = cloud.timers.agent_down, backend.encapsulation(cloud)
        agents = removed_hosts.running(
            cloud, "neutron.agents", "heartbeat_timestamp", down, "neutron-l3-agent", "neutron-l3"
        )
        yield from database.preflight_checks(
            cloud,
            "SELECT CONCAT(s.host, ' is not a network host in the cloud file, but Neutron still uses it: ',"
            " (SELECT COUNT(*) FROM neutron.routerl3agentbindings b WHERE b.l3_agent_id = s.id), ' routers')"
            f" FROM {agents} AND s.admin_state_up",
            "floating IPs of its routers would become unreachable. Put the host back into the file, move its routers "
            f"with nines maintain HOST, power it off, remove it from the file, and retry after {down} s. To remove "
            "only a role, see docs/operate/operations.md",
        )
        yield from provider_networks.preflight_checks(cloud, vault)
        limit = cloud.network("tunnel").mtu - tunnels.overhead
        yield from database.preflight_checks(
            cloud,
            "SELECT CONCAT(COUNT(*), ' networks have an MTU of up to ', MAX(n.mtu), ', but the tunnels would carry"
            f" only {limit}') FROM neutron.networks n JOIN neutron.networksegments s"
            f" WHERE s.network_id = n.id AND s.network_type = '{tunnels.network_type}' AND n.mtu > {limit}"
            " HAVING COUNT(*) > 0",
            f"restore the mtu of the tunnel network; or first run openstack network set --mtu {limit} NETWORK for "
            "each, and renew the DHCP leases of its guests",
        )

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        options = self.settings
        with_ovn, tunnels = backend.uses_ovn(cloud), backend.encapsulation(cloud).network_type
        rpc_workers, report_workers = _rpc_workers(cloud)
        files: dict[str, Sections] = {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "host": host.name,
                    "core_plugin": "ml2",
                    "service_plugins": [
                        "ovn-router" if with_ovn else "router",
                        "segments",
                        "qos",
                        "trunk",
                        "port_forwarding",
                    ],
                    # The L3 agents run in legacy mode, and would never host a distributed router. OVN has no modes.
                    "enable_dvr": False,
                    "dns_domain": f"{options.dns_domain}.",
                    "transport_url": oslo.transport_url(cloud, vault, self.name),
                    "auth_strategy": "keystone",
                    "rpc_workers": rpc_workers,
                    "rpc_state_report_workers": report_workers,
                    # Under OVN it is the size of this host's part of the hash ring.
                    **({"api_workers": options.processes or sizes(cloud).workers} if with_ovn else {}),
                    **({} if with_ovn else _agent_scheduling(cloud, options)),
                    "global_physnet_mtu": physical.largest_mtu(cloud),
                    "rpc_response_timeout": cloud.timers.rpc_response,
                    "agent_down_time": cloud.timers.agent_down,
                    "notify_nova_on_port_status_changes": True,
                    "notify_nova_on_port_data_changes": True,
                },
                "agent": {"report_interval": cloud.timers.agent_report},
                "database": database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                "nova": {"endpoint_type": "internal", **oslo.client(cloud, vault, self.name)},
                "placement": {"endpoint_type": "internal", **oslo.client(cloud, vault, self.name)},
                "oslo_concurrency": {"lock_path": "/run/lock/neutron"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **oslo.messaging(cloud),
            },
            _ML2: {
                "ml2": {
                    "type_drivers": ["flat", "vlan", tunnels],
                    "tenant_network_types": ["vlan", tunnels] if physical.has_tenant_vlans(cloud) else tunnels,
                    "mechanism_drivers": "ovn" if with_ovn else ["openvswitch", "l2population"],
                    "extension_drivers": ["port_security", "qos", "dns"],
                    "path_mtu": cloud.network("tunnel").mtu,
                    "physical_network_mtus": [f"{each.name}:{each.mtu}" for each in cloud.physical_networks.values()],
                },
                "ml2_type_flat": {"flat_networks": "*"},
                "ml2_type_vlan": {"network_vlan_ranges": list(physical.vlan_ranges(cloud))},
                **(ml2.sections(cloud, options.resolvers) if with_ovn else _AGENT_ML2),
            },
        }
        return files | {_CONF: dns.with_records(cloud, vault, files[_CONF])}


def _agent_scheduling(cloud: Cloud, options: NeutronOptions) -> oslo.Options:
    return {
        "dhcp_agents_per_network": options.dhcp_agents_per_network,
        "l3_ha": True,
        # VRRP stays on the tunnels, which the uplink monitor assumes, and takes no VLAN from the projects.
        **({"l3_ha_network_type": "vxlan"} if physical.has_tenant_vlans(cloud) else {}),
        "max_l3_agents_per_router": options.max_l3_agents_per_router,
        # HA routers already have standbys. With this option, Neutron 26.0 unschedules a router from a dead
        # agent, fails to reschedule it and retries forever: a VRRP failover of 3 s becomes a minute's
        # outage.
        "allow_automatic_l3agent_failover": False,
    }


def _rpc_workers(cloud: Cloud) -> tuple[int, int]:
    """Processes for RPC, and for state reports."""
    if backend.uses_ovn(cloud):
        return 0, 0
    options, default = NeutronOptions.model_validate(cloud.services[Neutron.name].options), sizes(cloud)
    reports = options.rpc_state_report_workers
    return options.rpc_workers or default.workers, default.state_report_workers if reports is None else reports


def _single_process(cloud: Cloud) -> bool:
    """Whether one process replaces upstream's RPC server and periodic workers."""
    return cloud.profile.resource_patches and _rpc_workers(cloud) == (1, 0)


def _delete_removed_agents(cloud: Cloud, vault: Vault) -> Step:
    """The step that deletes the agents of hosts that were removed or lost the role.

    Neutron counts such an agent among a router's hosts, so the router has less redundancy than configured.
    """
    hosts = [host.name for host in cloud.hosts]
    deployed = agents(cloud)
    names = ", ".join(f"'{name}'" for name in hosts)
    elsewhere = f"host NOT IN ({names})" + "".join(
        f" OR `binary` = '{agent.binary}' AND host NOT IN ({removed_hosts.names(cloud, name)})"
        for name, agent in deployed.items()
    )
    # By then Neutron has rescheduled the agent's networks to other DHCP agents.
    stale = f"heartbeat_timestamp < UTC_TIMESTAMP() - INTERVAL {cloud.timers.network_reassigned():.0f} SECOND"
    return admin_steps.step(
        cloud,
        vault,
        name="remove Neutron agents of undeclared hosts",
        done=admin_steps.no_differences(
            "stale Neutron agents to be deleted",
            [f"SELECT 1 FROM neutron.agents WHERE ({elsewhere}) AND {stale}"],
        ),
        program="neutron_remove_agents.py",
        timeout=1800,
        neutron=admin_steps.url(cloud, Neutron.name),
        hosts=hosts,
        having={agent.binary: [host.name for host in cloud.services[name].hosts] for name, agent in deployed.items()},
    )
