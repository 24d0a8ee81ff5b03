"""Aodh: tenants' alarms on Ceilometer's meters. Deployed only if the cloud file has `services: {aodh: {}}`.

The evaluators need no coordinator: each claims an alarm with a compare-and-swap in the database.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pydantic import IPvAnyNetwork, PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.protocols import Scheduled
from fournines.model.resources import File, Resource
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.model.visible import Visible
from fournines.programs import on_host
from fournines.services.metering import ceilometer, credentials, prometheus
from fournines.services.openstack.common import database, oslo, outbound
from fournines.services.openstack.common.base import BUS, NEEDS, LightApiOptions, OpenStack, Worker, WsgiApp
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.protocols import Predicted
from fournines.state import Vault

_CONF = "/etc/aodh/aodh.conf"
_WEBHOOKS = "/etc/aodh/fournines-outbound.json"
_APPLICATION = "/usr/local/lib/fournines/aodh_api.py"
_EVALUATOR = "/usr/local/lib/fournines/aodh_evaluator.py"
_EVALUATION_S = 15


class AodhOptions(LightApiOptions):
    project_alarms: PositiveInt = 100
    """Default quota of a project for alarms."""
    webhook_networks: tuple[IPvAnyNetwork, ...] = ()
    """Private or internal networks that the webhooks of every project's alarms may call. Without them, only public
    addresses, the external networks and Heat."""


class Aodh(OpenStack, Scheduled, Predicted):
    name = user = "aodh"
    by_default = False
    administers = False
    strategies = (ACTIVE_ACTIVE,)
    needs = (*NEEDS, BUS, Needs("ceilometer", "local"))
    endpoints = (Endpoint("aodh", 8042, "", "alarming"),)
    oslo = (
        *("aodh", "aodh-auth", "keystonemiddleware.auth_token"),
        *("oslo.concurrency", "oslo.db", "oslo.log", "oslo.messaging", "oslo.middleware", "oslo.policy"),
    )
    visible = (Visible("alarms", "alarms", "create", (Needs("aodh"),), changes=True),)
    database_connections = 15
    packages = ("aodh-api", "promtool")
    options = AodhOptions
    database = Database.of("aodh", conf=_CONF, migrate="aodh-dbsync", purge="aodh-expirer")
    log_units = ("aodh-api.service", "aodh-evaluator.service", "aodh-purge.service")
    jobs = ("aodh-purge.service",)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield self.api(cloud, _APPLICATION)

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        kinds, interval = ceilometer.central_kinds(cloud), ceilometer.interval(cloud)
        polls = f'count_over_time(ceilometer_polled_seconds{{job="central"}}[{3 * interval}s])'
        current = f"count({polls} >= 2) >= {len(kinds)}"
        yield Worker(
            unit="aodh-evaluator",
            command=f"/usr/bin/python3 {_EVALUATOR} {_CONF} {_WEBHOOKS} {prometheus.PORT} '{current}'",
            program=File(path=_EVALUATOR, content=on_host("aodh_evaluator.py")),
            notifies=False,
        )

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from credentials.with_session_options(super().resources(cloud, host, vault))
        yield File(path=_APPLICATION, content=on_host("aodh_api.py"))
        yield _webhook_rules(cloud)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "transport_url": oslo.transport_url(cloud, vault, self.name),
                    "rest_notifier_max_retries": 2,
                },
                "api": {"project_alarm_quota": _options(cloud).project_alarms, "alarm_max_actions": 5},
                "evaluator": {"evaluation_interval": _EVALUATION_S},
                "database": {
                    **database.oslo_options(cloud, vault, self.name),
                    "alarm_history_time_to_live": RETENTION_DAYS * 86_400,
                },
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                **credentials.sections(cloud, vault, self.name, timeout=10),
                "oslo_concurrency": {"lock_path": "/run/lock/aodh"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **oslo.messaging(cloud),
            }
        }


def _webhook_rules(cloud: Cloud) -> File:
    heat = outbound.public_endpoints(cloud, "heat")
    # Stacks from before a public VIP was added signal the internal one.
    endpoints = dict.fromkeys([*heat, *((cloud.vip, port) for _, port in heat)])
    option = "services.aodh.webhook_networks"
    networks = _options(cloud).webhook_networks
    return outbound.rules_file(cloud, _WEBHOOKS, option=option, networks=networks, endpoints=endpoints)


def _options(cloud: Cloud) -> AodhOptions:
    return AodhOptions.model_validate(cloud.services["aodh"].options)
