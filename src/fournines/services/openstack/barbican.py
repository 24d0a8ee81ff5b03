"""Barbican: the key manager, which holds the keys of encrypted volumes.

Secrets are stored in Galera, encrypted with a key from the vault, so any controller serves any secret. Without that key
no encrypted volume can be read again. Orders are processed within the request, so there is no worker and no broker.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.protocols import Upgradable
from fournines.model.resources import File, Resource
from fournines.services import Upgrade
from fournines.services.openstack.common import database, oslo
from fournines.services.openstack.common.base import NEEDS, LightApiOptions, OpenStack, WsgiApp
from fournines.services.openstack.common.database import RETENTION_DAYS, Database
from fournines.services.openstack.common.oslo import LIBRARIES, Sections
from fournines.services.tls import api_authority_file
from fournines.state import Vault

NEEDED = Needs("barbican", "any", soft=True)
"""The dependency of a service that needs Barbican only for encrypted volumes."""
CLIENT_OSLO = "castellan.config"
"""The oslo.config namespace of `client_sections`."""
_CONF = "/etc/barbican/barbican.conf"
_POLICY = "/etc/barbican/policy.d/90-fournines.yaml"
_DECRYPT_POLICY = (
    '"secret:decrypt": "rule:secret_project_admin or (rule:secret_project_member and (rule:secret_owner or'
    ' rule:secret_is_not_private)) or rule:secret_acl_read or (role:admin and service_roles:service)"\n'
)
"""Upstream's rule, and the last term. Nova fetches a volume's key with the token of whoever moves the guest, so by
default neither an evacuation nor a migration could open it. The term also requires Nova's service token: an
administrator's own requests still cannot read another project's secrets."""


class BarbicanOptions(LightApiOptions):
    project_secrets: PositiveInt = 10_000
    """Default quota of a project for secrets, and again for containers."""


class Barbican(OpenStack, Upgradable):
    name = user = "barbican"
    administers = False
    needs = NEEDS
    endpoints = (Endpoint("barbican", 9311, "", "key-manager"),)
    oslo = ("barbican.common.config", "barbican.plugin.crypto.simple", "oslo.db", *LIBRARIES)
    packages = ("barbican-api",)
    options = BarbicanOptions
    settings: BarbicanOptions
    database = Database.of(
        "barbican",
        conf=_CONF,
        migrate="barbican-manage db upgrade",
        purge=f"barbican-manage db clean --min-days {RETENTION_DAYS}",
    )
    upgrade = Upgrade(packages=("barbican-",), major=20, order=40, check="barbican-status upgrade check")
    log_units = ("barbican-api.service", "barbican-purge.service")
    jobs = ("barbican-purge.service",)

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        yield self.api(cloud, "/usr/bin/barbican-wsgi-api", warm_up="GET /v1/secrets")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_POLICY, content=_DECRYPT_POLICY)
        yield from super().resources(cloud, host, vault)

    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        quota = self.settings.project_secrets
        return {
            _CONF: {
                # Without `host_href`, links use the address that the client called.
                "DEFAULT": {"use_stderr": True, "host_href": ""},
                "database": database.oslo_options(cloud, vault, self.name),
                "simple_crypto_plugin": {"kek": base64.urlsafe_b64encode(vault.key("barbican kek")).decode()},
                "quotas": {"quota_secrets": quota, "quota_containers": quota},
                "keystone_authtoken": oslo.auth_token(cloud, vault, self.name),
                # The old defaults want a role `creator`, which project members do not have.
                "oslo_policy": {"enforce_new_defaults": True, "enforce_scope": True},
                "oslo_middleware": {"enable_proxy_headers_parsing": True},
            }
        }


def client_sections(cloud: Cloud, vault: Vault, user: str) -> Sections:
    """How the service with that Keystone user reaches Barbican."""
    return {
        "barbican": {
            "barbican_endpoint": cloud.url(Barbican.name),
            "barbican_api_version": "v1",
            "auth_endpoint": cloud.url("keystone"),
            "verify_ssl_path": api_authority_file(cloud),
            "send_service_user_token": True,
        },
        "barbican_service_user": oslo.login(cloud, vault, user),
    }
