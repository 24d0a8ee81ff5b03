"""Placement: the inventory and usage of compute resources."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.protocols import Upgradable
from fournines.services import Upgrade
from fournines.services.openstack.common import database, oslo
from fournines.services.openstack.common.base import NEEDS, ApiOptions, OpenStack, WsgiApp, wsgi_module
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import LIBRARIES, Sections
from fournines.state import Vault

_CONF = "/etc/placement/placement.conf"


class Placement(OpenStack, Upgradable):
    name = user = "placement"
    administers = False
    needs = NEEDS
    endpoints = (Endpoint("placement", 8778, "", "placement"),)
    oslo = ("placement.conf", *LIBRARIES)
    packages = ("placement-api",)
    options = ApiOptions
    database = Database.of("placement", conf=_CONF, migrate="placement-manage db sync")
    upgrade = Upgrade(
        packages=("placement-",),
        major=13,
        order=20,
        check="placement-status upgrade check",
        online="placement-manage db online_data_migrations",
    )
    log_units = ("placement-api.service",)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield self.api(cloud, wsgi_module("placement.wsgi.api"))

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        return {
            _CONF: {
                "DEFAULT": {"use_stderr": True},
                "placement_database": _database_options(cloud, vault),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
            }
        }


def _database_options(cloud: Cloud, vault: Vault) -> Mapping[str, str | int]:
    """Placement has `retry_interval` in place of oslo.db's `db_retry_interval`."""
    options = database.oslo_options(cloud, vault, "placement")
    return {name.replace("db_retry_interval", "retry_interval"): value for name, value in options.items()}
