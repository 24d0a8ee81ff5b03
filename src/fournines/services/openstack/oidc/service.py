"""Apache with mod_auth_openidc on every controller, in front of Keystone's federated login paths only.

It passes the claims to the Keystone of its own host, as WSGI variables. A login's state is in the browser's cookies,
so any controller can continue it.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model.cloud import ALIVE, Cloud, Endpoint, Host, Needs
from fournines.model.protocols import ConfigError, LoadBalanced, Scheduled, Validated
from fournines.model.resources import Directory, File, Resource
from fournines.model.steps import Check, Http, Step
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.services.external import read_authority, read_password
from fournines.services.openstack.common import database
from fournines.services.openstack.common.uwsgi import DRAIN, drain_program
from fournines.services.openstack.keystone import KeystoneOptions
from fournines.services.openstack.oidc import federation
from fournines.services.openstack.oidc.options import NAME, OidcOptions
from fournines.services.protocols import Provisioned
from fournines.services.render import daemon, restart_after, run_as, server_unit, template
from fournines.state import Vault

PORT = 5001
_FOLDER = "/etc/keystone-oidc"
_CONF = f"{_FOLDER}/apache2.conf"
_UNIT = "keystone-oidc.service"
_THREADS = 64
_RETRY = "retry-on conn-failure empty-response 502 503"
"""Apache answers with these while the Keystone of its host restarts."""


class Oidc(Scheduled, LoadBalanced, Validated, Provisioned):
    name = NAME
    by_default = False
    shared = True
    strategies = (ACTIVE_ACTIVE,)
    needs = (*database.NEEDS, Needs("haproxy", "any"), Needs("keystone", "any"))
    # Clients come through Keystone's listener. HAProxy's check reaches the host's Keystone, so it also finds the
    # one that Pacemaker runs.
    endpoints = (Endpoint(NAME, PORT, public=False, rules=(_RETRY,), idempotent=("TRUE",)),)
    # Not `apache2`, whose default site would take HAProxy's port 80.
    packages = ("apache2-bin", "libapache2-mod-auth-openidc", "ca-certificates")
    options = OidcOptions
    settings: OidcOptions
    log_units = (_UNIT,)

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        domains = KeystoneOptions.model_validate(cloud.services["keystone"].options).domains
        for name in (name.lower() for name, domain in domains.items() if domain.ldap):
            if name in self.settings.providers:
                text = f"services.{NAME}.providers.{name}: an LDAP domain has this name; choose another"
                yield ConfigError(("services", NAME, "providers", name), text)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        texts = {
            _CONF: template(
                "keystone-oidc.conf.j2",
                address=f"{host.management}:{PORT}",
                alive=ALIVE,
                federation=federation,
                folder=_FOLDER,
                providers=self.settings.providers,
                public=cloud.public_url("keystone").split("/")[2],
                threads=_THREADS,
            )
        }
        for name, provider in self.settings.providers.items():
            key, path = f"services.{NAME}.providers.{name}", f"{_FOLDER}/{name}"
            texts[f"{path}.secret"] = read_password(provider.client_secret.file, f"{key}.client_secret.file") + "\n"
            texts[f"{path}.passphrase"] = vault.password(f"{NAME} {name} passphrase") + "\n"
            if provider.ca_file:
                texts[f"{path}.crt"] = read_authority(provider.ca_file, f"{key}.ca_file")
        group = federation.APACHE_USER
        yield Directory(path=_FOLDER, group=group, mode=0o750)
        for path, text in texts.items():
            secret = path.endswith((".secret", ".passphrase"))
            yield File.private(path, text, group=group) if secret else File(path=path, content=text)
        yield from drain_program()
        yield from daemon(_UNIT, _unit(f"{host.management}:{PORT}"), *texts)

    def capacity(self, cloud: Cloud, endpoint: str) -> int:
        return _THREADS

    def health(self, cloud: Cloud, host: Host) -> Check:
        """Without the identity providers: their outage must not block a deployment."""
        url = f"http://{host.management}:{PORT}/"
        return Http(awaits="Apache to respond", url=url, status=(403,), timeout=5)

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield federation.register(cloud, vault)


def _unit(address: str) -> str:
    drain = f"+/usr/bin/python3 {DRAIN}"
    return server_unit(
        "OpenID Connect for Keystone",
        *run_as(federation.APACHE_USER),
        ("RuntimeDirectory", "keystone-oidc"),
        ("NoNewPrivileges", "yes"),
        ("ExecStart", f"/usr/sbin/apache2 -f {_CONF} -DFOREGROUND"),
        ("ExecStartPost", f"{drain} open {address}"),
        ("ExecStop", f"{drain} drain {address}"),
        ("TimeoutStopSec", "40"),
        ("KillMode", "mixed"),
        *restart_after("2"),
        after="network.target haproxy.service keystone.service",
    )
