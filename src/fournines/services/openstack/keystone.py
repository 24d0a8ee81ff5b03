"""Keystone: identity, on every controller behind the VIP."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace

from pydantic import Field, PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.keystone_pair import REPLICA
from fournines.model.ports import Serving
from fournines.model.protocols import LoadBalanced, Scheduled, Upgradable, Validated
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Command, Http, PreflightCheck, Step
from fournines.model.strategies import ACTIVE_ACTIVE, ACTIVE_BACKUP
from fournines.programs import on_host
from fournines.services import Options, Upgrade
from fournines.services.openstack import (
    host_roles,
    keystone_admin,
    keystone_catalog,
    keystone_exemptions,
    keystone_keys,
    token_caches,
)
from fournines.services.openstack import keystone_identity as identity
from fournines.services.openstack.common import database, serving
from fournines.services.openstack.common.daily_jobs import daily, delete_orphans
from fournines.services.openstack.common.database import NEEDS, Database
from fournines.services.openstack.common.oslo import CACHE_DEAD_S, MEMCACHED
from fournines.services.openstack.common.uwsgi import audited, server_programs, uwsgi_ini, uwsgi_unit
from fournines.services.openstack.oidc import federation
from fournines.services.openstack.patches.startup import startup_hook, startup_module
from fournines.services.openstack.replica.service import gate
from fournines.services.protocols import External, Overridable, PacemakerManaged, Provisioned, Sized, Supervised
from fournines.services.render import REQUEST_PATH_PRIORITY, ini
from fournines.services.sizing import sizes
from fournines.state import Vault

PORT = 5000
_CONF = "/etc/keystone/keystone.conf"
_UWSGI = "/etc/keystone/fournines-uwsgi.ini"
_APPLICATION = "/usr/local/lib/fournines/keystone_public.py"
_UNKNOWN_USER = {"user": {"name": "nobody", "domain": {"name": "Default"}, "password": ""}}
_FAILING_LOGIN = {"auth": {"identity": {"methods": ["password"], "password": _UNKNOWN_USER}}}
"""The warm-up request: a login that takes the usual code path and ends with 401."""
_LOGINS = ("!{ path /v3/s3tokens /v3/ec2tokens }", 401)
"""Keystone accepts many spellings of a login's path, so this names the exceptions: services send those two on behalf of
anyone."""
_UNIT = "/etc/systemd/system/keystone.service"
_REGION = "/etc/fournines/region"
_PURGE = f"keystone-manage trust_flush && {delete_orphans(_CONF, 'trust_role', 'trust_id', 'trust', 'id')}"

_OSLO = ("keystone", *(f"oslo.{lib}" for lib in ("cache", "db", "log", "messaging", "middleware", "policy")))

_REGION_ID_S = 600
"""Every cache key contains the ID of its cache region, and a new ID invalidates the whole region. After a partition,
controllers may have different IDs and cannot invalidate each other's entries, for at most this long."""


class KeystoneOptions(Options):
    processes: PositiveInt | None = None
    """API processes. Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt | None = None
    """Threads of each process. Default: 8 to 16, by the controllers' cores; 4 in a lab."""
    token_expiration_seconds: PositiveInt = 3600
    """Lifetime of a token."""
    cache_seconds: int | None = Field(default=None, ge=1, le=_REGION_ID_S)
    """Lifetime of Keystone's cache entries, 600 at most, and 60 for tokens. By default 5 to 20, so that access which
    was taken away ends within a minute even if a controller misses the invalidation. Longer ones save CPU."""
    password_hash_rounds: int | None = Field(default=None, ge=4, le=31)
    """bcrypt cost, 4 to 31. Default 12; 4 in a lab, where 12 would measure bcrypt on shared cores, not failover."""
    domains: identity.Domains = Field(default_factory=dict[str, identity.Domain])
    """Domains besides `Default`, by name. A domain that leaves the file is never deleted."""
    lockout: identity.Lockout | None = None
    """Locks out users of SQL domains after wrong passwords. The admin and service users are exempt."""


class Keystone(
    Scheduled,
    LoadBalanced,
    Validated,
    Upgradable,
    Overridable,
    Provisioned,
    Supervised,
    PacemakerManaged,
    External,
    Sized,
):
    name = "keystone"
    strategies = (ACTIVE_ACTIVE, ACTIVE_BACKUP)
    needs = (
        *NEEDS,
        Needs("haproxy", "any"),
        Needs("memcached", "local", soft=True),
        Needs(REPLICA, "local", soft=True, first=True, optional=True),
    )
    # No HTTP/2: RADOS Gateway 18.2.7 reuses libcurl 8.14 handles. After an HTTP/2 connection breaks during a POST, the
    # handle keeps failing while it is used at least every 5 s ("data rewind was not possible"), or the gateway
    # crashes with SIGSEGV.
    endpoints = (Endpoint("keystone", PORT, "/v3", "identity", whole=True, http2=False, logins=_LOGINS),)
    packages = ("keystone", "uwsgi-core", "uwsgi-plugin-python3", "python3-memcache")
    options = KeystoneOptions
    settings: KeystoneOptions
    shared = True
    config_format = "oslo"
    config_files = (_CONF,)
    oslo = _OSLO
    database = Database.of("keystone", package="keystone", conf=_CONF, migrate="keystone-manage db_sync")
    upgrade = Upgrade(
        packages=("keystone",),
        major=27,
        order=10,
        check="keystone-status upgrade check",
        expand="keystone-manage db_sync --expand",
    )
    log_units = ("keystone.service", "keystone-fernet.service", "keystone-purge.service")
    jobs = ("keystone-fernet.service", "keystone-purge.service")

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        options = self.settings
        keep = fernet_key_count(options)
        config = ini(_config(cloud, vault, options, keep)) + federation.keystone_section(cloud)
        yield File.private(_CONF, config, group="keystone", oslo=_OSLO)
        yield from federation.keystone_resources(cloud)
        yield from keystone_keys.resources(vault, keep, copied=cloud.joined)
        yield from host_roles.policy(self.name)
        domains = tuple(identity.resources(options.domains, _threads(cloud, options)))
        yield from domains
        yield from startup_hook(cloud)
        yield from server_programs(cloud)
        yield File(path=_APPLICATION, content=on_host("keystone_public.py"))
        yield File(
            path=_UWSGI,
            content=uwsgi_ini(
                audit_name=audited(cloud, self.name),
                wsgi_file=_APPLICATION,
                address=host.management,
                port=PORT,
                processes=options.processes or sizes(cloud).workers,
                threads=_threads(cloud, options),
                warm_up=f"POST /v3/auth/tokens {json.dumps(_FAILING_LOGIN)}",
                options={**federation.uwsgi_options(cloud), **gate(cloud)},
            ),
        )
        yield File(
            path=_UNIT,
            content=uwsgi_unit(
                "Keystone",
                user="keystone",
                ini_path=_UWSGI,
                before=["/bin/systemctl start keystone-fernet.service"],
                more=[REQUEST_PATH_PRIORITY, *identity.unit_settings(options.domains)],
            ),
        )
        yield from daily("keystone-purge", "Purge of expired and deleted trusts", user="keystone", command=_PURGE)
        yield keystone_keys.TIMER_UNIT
        reads = (_CONF, _UWSGI, _UNIT, _APPLICATION, startup_module(cloud), f"{keystone_keys.CREDENTIAL_KEYS}/0")
        yield Unit(name="keystone.service", reads=(*reads, *(each.path for each in domains if isinstance(each, File))))

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        return replace(
            endpoint, rules=(*endpoint.rules, *federation.routes(cloud)), idempotent=federation.logins(cloud)
        )

    def capacity(self, cloud: Cloud, endpoint: str) -> int:
        return sum(count * threads for count, threads in self.processes(cloud))

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int]]:
        options = self.settings
        yield options.processes or sizes(cloud).workers, _threads(cloud, options)

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        yield serving.api(cloud, self.name, "keystone", PORT, "/v3")

    def client_hosts(self, cloud: Cloud) -> tuple[Host, ...]:
        return cloud.having("control") if cloud.identity else ()

    def client_resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield File(path=_REGION, content=f"{cloud.region}\n")

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        """A dependent region's name is part of its users' names, which Heat's trusts and the catalogue refer to."""
        script = f'was=$(cat {_REGION}) && [ "$was" != "$1" ] && echo "$0 was built as the region $was"'
        for host in self.client_hosts(cloud):
            found = Command.shell(script, host.name, cloud.region)
            yield PreflightCheck(host=host.name, found=found, remedy="restore the previous `region`")

    def health(self, cloud: Cloud, host: Host) -> Check:
        if cloud.identity:
            awaits = f"the Keystone of {cloud.identity.name} to respond"
            return Http(awaits=awaits, url=cloud.url(self.name), timeout=5)
        return Http(awaits="Keystone to respond", url=f"http://{host.management}:{PORT}/v3", timeout=5)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        if cloud.identity is None:
            yield from database.steps(cloud, vault, self.database)
            yield from keystone_admin.steps(cloud, vault)
            yield from identity.steps(cloud, self.settings.domains)
            yield from keystone_exemptions.steps(cloud)
        yield keystone_catalog.step(cloud, vault)
        yield from identity.delete_retired(cloud, vault)
        if cloud.identity is None:
            yield federation.retire(cloud, vault)


def fernet_key_count(options: KeystoneOptions) -> int:
    """The number of keys that covers every token that is still acceptable, plus one."""
    return keystone_keys.key_count(options.token_expiration_seconds)


def _threads(cloud: Cloud, options: KeystoneOptions) -> int:
    return options.threads or sizes(cloud).keystone_threads


def _config(
    cloud: Cloud, vault: Vault, options: KeystoneOptions, keep: int
) -> dict[str, dict[str, str | int | bool | float]]:
    cache_s = token_caches.keystone_seconds(options.cache_seconds)
    two_urls = cloud.internal_name or cloud.public_url("keystone") != cloud.url("keystone")
    return {
        # With more URLs than that of the internal VIP, Keystone builds its links from the request's Host header.
        "DEFAULT": {"use_stderr": True, **({} if two_urls else {"public_endpoint": f"https://{cloud.vip}:{PORT}"})},
        "database": {**database.oslo_options(cloud, vault, "keystone")},
        "token": {"provider": "fernet", "expiration": options.token_expiration_seconds, "cache_time": cache_s["token"]},
        "fernet_tokens": {"key_repository": keystone_keys.FERNET_KEYS, "max_active_keys": keep + 1},
        # The two steps of an MFA login may reach different controllers.
        "fernet_receipts": {"key_repository": keystone_keys.FERNET_KEYS, "max_active_keys": keep + 1},
        "auth": {"methods": ",".join(identity.AUTH_METHODS)},
        "credential": {"key_repository": keystone_keys.CREDENTIAL_KEYS},
        "identity": {
            "password_hash_rounds": options.password_hash_rounds or cloud.profile.keystone_hash_rounds,
            # bcrypt's limit. With a higher one, every login logs a truncation warning.
            "max_password_length": 72,
            "cache_time": cache_s["identity"],
            **identity.identity_options(options.domains),
        },
        **identity.lockout_sections(options.lockout),
        "cache": {
            "enabled": True,
            "backend": "oslo_cache.memcache_pool",
            "memcache_servers": MEMCACHED,
            "memcache_dead_retry": CACHE_DEAD_S,
            "memcache_socket_timeout": 1.0,
            "memcache_pool_connection_get_timeout": 2,
            "expiration_time": cache_s["cache"],
            "backend_expiration_time": _REGION_ID_S,
        },
        **{section: {"cache_time": cache_s[section]} for section in ("revoke", "role", "catalog")},
        "oslo_middleware": {"enable_proxy_headers_parsing": True},
        "oslo_messaging_notifications": {"driver": "noop"},
    }
