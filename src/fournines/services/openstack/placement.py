"""Placement: the inventory and usage of compute resources."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.protocols import Upgradable
from fournines.services import Options, Upgrade
from fournines.services.openstack.common import database, oslo
from fournines.services.openstack.common.base import NEEDS, OpenStack, WsgiApp, wsgi_module
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import LIBRARIES, Sections
from fournines.services.sizing import sizes
from fournines.state import Vault

_CONF = "/etc/placement/placement.conf"


class PlacementOptions(Options):
    processes: PositiveInt | None = None
    """API processes. Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt = 8
    """Threads of each API process."""


class Placement(OpenStack, Upgradable):
    name = user = "placement"
    administers = False
    needs = NEEDS
    endpoints = (Endpoint("placement", 8778, "", "placement"),)
    oslo = ("placement.conf", *LIBRARIES)
    packages = ("placement-api",)
    options = PlacementOptions
    settings: PlacementOptions
    database = Database(
        service="placement",
        schemas=("placement",),
        package="placement-common",
        conf=_CONF,
        migrate="placement-manage db sync",
    )
    upgrade = Upgrade(
        packages=("placement-",),
        major=13,
        order=20,
        check="placement-status upgrade check",
        online="placement-manage db online_data_migrations",
    )
    log_units = ("placement-api.service",)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        options = self.settings
        yield WsgiApp(
            unit="placement-api",
            endpoint="placement",
            application=wsgi_module("placement.wsgi.api"),
            processes=options.processes or sizes(cloud).workers,
            threads=options.threads,
        )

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
