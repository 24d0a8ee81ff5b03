"""Heat: orchestration. Deployed only if the cloud file names it: `services: {heat: {}}`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.services import Options
from fournines.services.openstack.common import database, oslo
from fournines.services.openstack.common.base import Api, OpenStack, Worker
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import DAEMONS, Sections
from fournines.services.sizing import sizes
from fournines.services.tls import authority_file
from fournines.state import Vault

_CONF = "/etc/heat/heat.conf"


class HeatOptions(Options):
    processes: PositiveInt | None = None
    """API processes. Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt = 8
    """Threads of each API process."""
    engine_workers: PositiveInt | None = None
    """heat-engine processes. Default: as for `processes`."""


class Heat(OpenStack):
    name = user = "heat"
    by_default = False
    endpoints = (
        Endpoint("heat", 8004, "/v1/%(project_id)s", "orchestration"),
        Endpoint("heat-cfn", 8000, "/v1", "cloudformation"),
    )
    oslo = (
        *("heat.common.cache", "heat.common.config", "heat.common.context", "heat.common.crypt", "heat.common.wsgi"),
        *("heat.engine.clients", "heat.engine.clients.os.keystone.heat_keystoneclient", "heat.engine.notification"),
        *("heat.engine.resources", "oslo.cache"),
        *DAEMONS,
    )
    packages = ("heat-api", "heat-api-cfn", "heat-engine")
    options = HeatOptions
    database = Database(
        service="heat",
        schemas=("heat",),
        package="heat-common",
        conf=_CONF,
        migrate="heat-manage db_sync",
        purge=f"heat-manage purge_deleted {RETENTION_DAYS}",
    )
    log_units = ("heat-api.service", "heat-api-cfn.service", "heat-engine.service", "heat-purge.service")
    jobs = ("heat-purge.service",)

    def apis(self, cloud: Cloud) -> Iterable[Api]:
        options = self._options(cloud)
        for unit, endpoint, script in (
            ("heat-api", "heat", "/usr/bin/heat-wsgi-api"),
            ("heat-api-cfn", "heat-cfn", "/usr/bin/heat-wsgi-api-cfn"),
        ):
            yield Api(
                unit=unit,
                endpoint=endpoint,
                application=script,
                processes=options.processes or sizes(cloud).workers,
                threads=options.threads,
            )

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        yield Worker(
            unit="heat-engine", command=f"/usr/bin/heat-engine --config-file={_CONF}", processes=self._engines(cloud)
        )

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        login = oslo.login(cloud, vault, self.name)
        return {
            _CONF: {
                "DEFAULT": {
                    "use_stderr": True,
                    "host": host.name,
                    "transport_url": oslo.transport_url(cloud, vault, self.name),
                    "num_engine_workers": self._engines(cloud),
                    "auth_encryption_key": vault.password("heat encryption")[:32],
                    "heat_metadata_server_url": cloud.url("heat-cfn").removesuffix("/v1"),
                    "heat_waitcondition_server_url": f"{cloud.url('heat-cfn')}/waitcondition",
                    "region_name_for_services": cloud.region,
                    "rpc_response_timeout": cloud.timers.rpc_response,
                },
                "database": database.oslo_options(cloud, vault, self.name),
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                # Stacks use Keystone trusts, so Heat needs no stack domain and stores no user passwords.
                "trustee": {
                    key: login[key] for key in ("auth_type", "auth_url", "username", "password", "user_domain_name")
                },
                "clients": {"ca_file": authority_file(cloud), "endpoint_type": "internalURL"},
                "clients_keystone": {"auth_uri": cloud.url("keystone"), "ca_file": authority_file(cloud)},
                "oslo_concurrency": {"lock_path": "/run/lock/heat"},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
                **oslo.messaging(cloud),
            }
        }

    def _engines(self, cloud: Cloud) -> int:
        return self._options(cloud).engine_workers or sizes(cloud).workers

    def _options(self, cloud: Cloud) -> HeatOptions:
        return HeatOptions.model_validate(cloud.services[self.name].options)
