"""Octavia with the OVN provider: layer-4 load balancers that are flows in the hosts' switches.

The API writes to OVN's northbound database itself, and reports status through the driver agent on its own host. There
are no amphorae, and so no worker, health manager or broker.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from ipaddress import IPv4Network

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.protocols import ConfigError, Scheduled, Upgradable, Validated
from fournines.model.resources import File, Resource
from fournines.model.steps import Step
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.model.visible import Visible
from fournines.programs import on_host
from fournines.services import Upgrade
from fournines.services.openstack.common import database, oslo
from fournines.services.openstack.common.base import NEEDS, LightApiOptions, OpenStack, Worker, WsgiApp
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import LIBRARIES, Sections
from fournines.services.openstack.neutron.backend import uses_ovn
from fournines.services.ovn import common as ovn
from fournines.services.ovn import sync
from fournines.services.protocols import Predicted, TempestPlugin, TempestSections
from fournines.state import Vault

_CONF = "/etc/octavia/octavia.conf"
_SYNC = "/usr/local/lib/fournines/octavia_ovn_sync.py"
_AGENT = "octavia-driver-agent"
_UNLISTED = (
    *(("service_auth", name) for name in ("region_name", "valid_interfaces")),
    *(("neutron", name) for name in ("region_name", "endpoint_override")),
)
"""keystoneauth's adapter options, which Octavia registers but does not list."""
_PURGE = (
    "from octavia.common import service; service.prepare_service();"
    " from octavia.controller.housekeeping.house_keeping import DatabaseCleanup;"
    " DatabaseCleanup().cleanup_load_balancers()"
)
"""The only task of octavia-housekeeping that does not concern amphorae."""


class OctaviaOptions(LightApiOptions):
    project_load_balancers: PositiveInt = 20
    """Default quota of a project."""


class Octavia(OpenStack, Scheduled, Validated, Upgradable, Predicted, TempestPlugin):
    name = user = "octavia"
    by_default = False
    strategies = (ACTIVE_ACTIVE,)
    # Optional only so that `validate` can say what to do.
    needs = (*NEEDS, Needs("neutron", changes=True), *(replace(each, optional=True) for each in ovn.NEEDS))
    endpoints = (Endpoint("octavia", 9876, "", "load-balancer"),)
    oslo = ("octavia", "octavia.api.drivers.ovn", "oslo.db", "oslo.messaging", *LIBRARIES)
    visible = (
        Visible(
            "load-balancer",
            "load balancers",
            "fip",
            (Needs("ovn-gateway"), Needs("octavia", changes=True)),
            before="dhcp",
        ),
    )
    database_connections = 10
    packages = ("octavia-api", _AGENT, "python3-ovn-octavia-provider")
    options = OctaviaOptions
    settings: OctaviaOptions
    database = Database.of(
        "octavia",
        conf=_CONF,
        migrate="octavia-db-manage upgrade head",
        purge=f'python3 -c "{_PURGE}"',
        after_restore=sync.after_restore("octavia"),
    )
    tempest_package, tempest_area = "octavia_tempest_plugin", "load balancer"
    # Its only smoke test needs an HTTP listener and ROUND_ROBIN. These are for layer 4 and SOURCE_IP_PORT.
    tempest_smoke = (
        "test_source_ip_port_tcp_traffic",
        "test_load_balancer_ipv4_CRUD",
        "test_TCP_SIP_pool_with_listener_CRUD",
        "test_UDP_SIP_pool_with_listener_CRUD",
    )
    upgrade = Upgrade(
        packages=("octavia-", "python3-ovn-octavia-provider"), major=16, check="octavia-status upgrade check"
    )
    log_units = ("octavia-api.service", f"{_AGENT}.service", "octavia-purge.service")
    jobs = ("octavia-purge.service",)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        yield from super().validate(cloud)
        if not uses_ovn(cloud):
            yield ConfigError(
                ("services", self.name),
                "services.octavia: its only provider is OVN; set services.neutron.backend to ovn, or remove it",
            )

    def oslo_groups(self, cloud: Cloud) -> Iterable[tuple[str, str]]:
        return (("neutron", "service_auth"),)

    def tempest_settings(self, cloud: Cloud, prefix: str, endpoint: str, free: IPv4Network) -> TempestSections:
        found: TempestSections = {}
        *_, vip, first, second = map(str, free.subnets(new_prefix=24))
        found["load_balancer"] = {
            "endpoint_type": endpoint,
            "provider": "ovn",
            "enabled_provider_drivers": "ovn:OVN",
            "enable_security_groups": True,
            "test_with_ipv6": False,
            "test_reuse_connection": False,
            "log_user_roles": False,
            "vip_subnet_cidr": vip,
            "member_1_ipv4_subnet_cidr": first,
            "member_2_ipv4_subnet_cidr": second,
            # The defaults wait for amphorae to boot.
            "lb_build_timeout": 300,
            **dict.fromkeys(("build_interval", "check_interval", "lb_build_interval"), 2),
        }
        absent = ("l7_protocol", "terminated_tls", "pool_algorithms", "session_persistence", "prometheus_listener")
        found["loadbalancer-feature-enabled"] = {
            "not_implemented_is_error": False,
            **{f"{name}_enabled": False for name in absent},
        }
        return found

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield self.api(cloud, "/usr/bin/octavia-wsgi", warm_up="GET /v2/lbaas/providers")

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        yield Worker(unit=_AGENT, command=f"/usr/bin/{_AGENT} --config-file={_CONF}", notifies=False, listens=False)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield ovn.client_user(self.user)
        for each in super().resources(cloud, host, vault):
            yield replace(each, oslo_unchecked=_UNLISTED) if isinstance(each, File) and each.oslo else each
        yield File(path=_SYNC, content=on_host("octavia_ovn_sync.py"))

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from super().steps(cloud, vault)
        yield sync.step(cloud, self.name, "load_balancer", f"python3 {_SYNC} --config-file={_CONF}")

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        client = oslo.client(cloud, vault, self.name)
        return {
            _CONF: {
                "DEFAULT": {"use_stderr": True, "host": host.name},
                "api_settings": {"enabled_provider_drivers": "ovn:OVN", "default_provider_driver": "ovn"},
                "driver_agent": {"enabled_provider_agents": "ovn", "provider_agent_shutdown_timeout": 5},
                "controller_worker": {"event_notifications": False},
                "house_keeping": {"load_balancer_expiry_age": RETENTION_DAYS * 86_400},
                "quotas": {"default_load_balancer_quota": self.settings.project_load_balancers},
                "ovn": ovn.api_options(cloud),
                "database": database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                "service_auth": {**client, "valid_interfaces": "internal"},
                # The provider ignores `valid_interfaces` here.
                "neutron": {**client, "endpoint_override": cloud.url("neutron")},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
            }
        }
