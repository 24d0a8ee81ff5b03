"""Keystone: identity, on every controller behind the VIP. Tokens are fernet: nothing to replicate but the keys,
and those each controller derives by itself (`onhost/fernet_keys.py`).
"""

from __future__ import annotations

import base64
import json
import math
from collections.abc import Iterable, Mapping
from typing import Any

from pydantic import Field, PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host, Needs
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Command, Http, Step
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.programs import on_host
from fournines.services import Options, Remark, Said, Service, catalogue
from fournines.services.openstack.common import admin_steps
from fournines.services.openstack.common import database as _database
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import CACHE_DEAD_S, MEMCACHED, account
from fournines.services.openstack.common.uwsgi import server_programs, uwsgi_ini, uwsgi_unit
from fournines.services.openstack.patches import digests
from fournines.services.openstack.patches.startup import begin
from fournines.services.render import PASSED, ini, timer, unit
from fournines.services.sizing import sizes
from fournines.state import Vault

PORT = 5000
_CONF = "/etc/keystone/keystone.conf"
_UWSGI = "/etc/keystone/fournines-uwsgi.ini"
_APPLICATION = "/usr/local/lib/fournines/keystone_public.py"
# Keystone loads its policy with the first request that needs one, and a second thread meanwhile finds no rules and
# refuses: 403 in the first moments of a member.
_LOADED = """\
from keystone.common.rbac_enforcer.enforcer import RBACEnforcer
from keystone.server.wsgi import initialize_public_application

application = initialize_public_application()
RBACEnforcer()._enforcer.load_rules()
"""
_NOBODY = {"user": {"name": "nobody", "domain": {"name": "Default"}, "password": ""}}
_REFUSED = {"auth": {"identity": {"methods": ["password"], "password": _NOBODY}}}
"""A login that reads all that others need, and ends with 401."""
_UNIT = "/etc/systemd/system/keystone.service"
_CREDENTIAL_KEYS = "/etc/keystone/credential-keys"
_FERNET_KEYS = "/etc/keystone/fernet-keys"
_MASTER = "/etc/keystone/fernet-master"
_PROGRAM = "/usr/local/lib/fournines/fernet_keys.py"
_TIMER_SERVICE = "/etc/systemd/system/keystone-fernet.service"
_TIMER = "/etc/systemd/system/keystone-fernet.timer"

_OSLO = ("keystone", *(f"oslo.{lib}" for lib in ("cache", "db", "log", "messaging", "middleware", "policy")))

# Keystone takes an expired token for this long where a service vouches for it (its own default).
_EXPIRED_WINDOW = 172_800

_ROTATION_S = 43_200
"""Between two fernet keys. No option: keys are derived from it. With another one nobody could read a token of before,
and controllers that are changed one by one could not read each other's."""
_CACHE_S = 60
"""For so long at most a controller that could not be told believes a token that was revoked, or an old catalog."""
_REGION_ID_S = 600
"""Each key of its caches contains the id of its region, which is made anew to invalidate all of it. Controllers that
were parted may have different ids, and then invalidate nothing of each other's: for so long at most."""


class KeystoneOptions(Options):
    processes: PositiveInt | None = None
    """Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt | None = None
    """Of each process. Default: 8 to 16, by the controllers' cores; 4 in a lab."""
    token_expiration_seconds: PositiveInt = 3600
    cache_seconds: int | None = Field(default=None, ge=1, le=_REGION_ID_S)
    """What Keystone has looked up holds for so long, 600 at most. Controllers tell each other at once what has changed
    (`memcached.py`); for so long one that could not be told may believe what was, a role that is gone too. Default 60;
    600 in a lab, where looking all up again each minute takes the cores from other hosts."""
    password_hash_rounds: int | None = Field(default=None, ge=4, le=31)
    """bcrypt cost, 4 to 31. Default 12; 4 in a lab, where 12 would measure bcrypt on shared cores, not failover."""


class Keystone(Service):
    """Facts: as `_patches.facts` has them."""

    name = "keystone"
    strategies = (ACTIVE_ACTIVE,)
    needs = (
        *_database.NEEDS,
        Needs("haproxy", "any"),
        Needs("memcached", "local", soft=True),
    )
    # Ceph's gateways ask through libcurl 8.14 and reuse its handles. When an HTTP/2 connection breaks under a POST, the
    # handle fails as long as it is used each five seconds ("data rewind was not possible"), or the gateway dies of
    # SIGSEGV: seen with 18.2.7.
    endpoints = (Endpoint("keystone", PORT, "/v3", "identity", whole=True, http2=False),)
    packages = ("keystone", "uwsgi-core", "uwsgi-plugin-python3", "python3-memcache")
    options = KeystoneOptions
    database = Database(
        service="keystone",
        schemas=("keystone",),
        package="keystone",
        conf=_CONF,
        migrate="keystone-manage db_sync",
    )
    log_units = ("keystone.service", "keystone-fernet.service")
    jobs = ("keystone-fernet.service",)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        options = KeystoneOptions.model_validate(cloud.services[self.name].options)
        keep = fernet_keep(options)
        yield File(
            path=_CONF,
            content=ini(_config(cloud, vault, options, keep)),
            group="keystone",
            mode=0o640,
            secret=True,
            oslo=_OSLO,
        )
        yield Directory(path=_CREDENTIAL_KEYS, owner="keystone", group="keystone", mode=0o700)
        for number in range(2):
            yield File(
                path=f"{_CREDENTIAL_KEYS}/{number}",
                content=base64.urlsafe_b64encode(vault.key(f"keystone credential {number}")).decode(),
                owner="keystone",
                group="keystone",
                mode=0o600,
                secret=True,
            )
        yield Directory(path=_FERNET_KEYS, owner="keystone", group="keystone", mode=0o700)
        yield File(
            path=_MASTER,
            content=base64.b64encode(vault.key("keystone fernet master")).decode(),
            owner="keystone",
            group="keystone",
            mode=0o400,
            secret=True,
        )
        yield from begin(cloud)
        yield from server_programs(cloud)
        yield File(path=_PROGRAM, content=on_host("fernet_keys.py"))
        keys = f"/usr/bin/python3 {_PROGRAM} {_MASTER} {_FERNET_KEYS} {_ROTATION_S} {keep}"
        yield File(
            path=_TIMER_SERVICE,
            content=unit(
                "Keystone's fernet keys of this hour",
                service=[("Type", "oneshot"), ("User", "keystone"), ("ExecStart", keys)],
                wanted_by=None,
            ),
        )
        yield File(path=_TIMER, content=_timer())
        yield Directory(path="/usr/local/lib/fournines")
        yield File(path=_APPLICATION, content=_LOADED)
        yield File(
            path=_UWSGI,
            content=uwsgi_ini(
                wsgi_file=_APPLICATION,
                address=host.management,
                port=PORT,
                processes=options.processes or sizes(cloud).workers,
                threads=_threads(cloud, options),
                first=f"POST /v3/auth/tokens {json.dumps(_REFUSED)}",
            ),
        )
        yield File(
            path=_UNIT,
            content=uwsgi_unit(
                "Keystone",
                user="keystone",
                ini_path=_UWSGI,
                before=["/bin/systemctl start keystone-fernet.service"],
                more=[PASSED],
            ),
        )
        yield Unit(name="keystone-fernet.timer", reads=(_TIMER,))
        yield Unit(name="keystone.service", reads=(_CONF, _UWSGI, _UNIT, _APPLICATION, f"{_CREDENTIAL_KEYS}/0"))

    def capacity(self, cloud: Cloud, endpoint: str) -> int:
        return sum(count * threads for count, threads in self.processes(cloud))

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int]]:
        options = KeystoneOptions.model_validate(cloud.services[self.name].options)
        yield options.processes or sizes(cloud).workers, _threads(cloud, options)

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="Keystone to answer", url=f"http://{host.management}:{PORT}/v3", timeout=5)

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        return digests.facts(self.name, cloud, host)

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        return digests.remarks(facts[self.name])

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield _database.create(cloud, vault, self.database)
        yield _database.migrate(cloud, self.database)
        yield _bootstrap(cloud, vault)
        yield _catalog(cloud, vault)


def _catalog(cloud: Cloud, vault: Vault) -> Step:
    """Every other service's user and its endpoints, as the cloud has them."""
    services: list[dict[str, Any]] = []
    for placement in cloud.services.values():
        listed = [endpoint for endpoint in placement.endpoints if endpoint.kind and endpoint.name != "keystone"]
        services += [
            {
                "user": placement.name,
                "password": vault.password(account(placement.name)),
                "roles": ["admin", "service"] if catalogue()[placement.name].administers else ["service"],
                "name": name,
                "type": kind,
                "url": f"{cloud.url(endpoint.name).removesuffix(endpoint.path)}{path}",
                "public": f"{cloud.public_url(endpoint.name).removesuffix(endpoint.path)}{path}",
            }
            for endpoint in listed
            for name, kind, path in (
                (endpoint.name, endpoint.kind, endpoint.path),
                *((kind, kind, path) for kind, path in endpoint.also),
            )
        ]
    # An empty list is no SQL.
    rows = (
        "''"
        if not services
        else ", ".join(
            f"'{each['user']} {each['name']} {each['type']} {interface} {url} {','.join(each['roles'])}'"
            for each in services
            for interface, url in (("public", each["public"]), ("internal", each["url"]), ("admin", each["url"]))
        )
    )
    # An entry for each endpoint, with the user's roles.
    query = (
        "SELECT count(*) FROM (SELECT CONCAT_WS(' ', u.name, JSON_VALUE(s.extra, '$.name'), s.type, e.interface, e.url,"
        " GROUP_CONCAT(DISTINCT r.name ORDER BY r.name)) entry"
        " FROM endpoint e JOIN service s ON s.id = e.service_id"
        " JOIN local_user u JOIN assignment a ON a.actor_id = u.user_id JOIN role r ON r.id = a.role_id"
        f" WHERE e.region_id = '{cloud.region}' GROUP BY u.name, s.id, e.id) entries WHERE entry IN ({rows})"
    )
    return admin_steps.step(
        cloud,
        vault,
        name="enter every service and its user in the catalogue",
        done=_database.sql("every service to be in the catalogue", f"USE keystone; {query}", str(3 * len(services))),
        program="keystone_catalog.py",
        region=cloud.region,
        services=services,
    )


def fernet_keep(options: KeystoneOptions) -> int:
    """Keys to hold so that every token that may still be shown can be read, plus one."""
    return math.ceil((options.token_expiration_seconds + _EXPIRED_WINDOW) / _ROTATION_S) + 1


def _threads(cloud: Cloud, options: KeystoneOptions) -> int:
    return options.threads or sizes(cloud).keystone_threads


def _config(
    cloud: Cloud, vault: Vault, options: KeystoneOptions, keep: int
) -> dict[str, dict[str, str | int | bool | float]]:
    cache_s = options.cache_seconds or cloud.profile.keystone_cache_seconds
    briefly_s = min(cache_s, _CACHE_S)
    return {
        # Where it says how it is reached: as it was asked, if it has two names.
        "DEFAULT": {"use_stderr": True, **({} if cloud.public else {"public_endpoint": f"https://{cloud.vip}:{PORT}"})},
        "database": {**_database.oslo_options(cloud, vault, "keystone")},
        "token": {"provider": "fernet", "expiration": options.token_expiration_seconds, "cache_time": briefly_s},
        "fernet_tokens": {"key_repository": _FERNET_KEYS, "max_active_keys": keep + 1},
        "credential": {"key_repository": _CREDENTIAL_KEYS},
        "identity": {
            "password_hash_rounds": options.password_hash_rounds or cloud.profile.keystone_hash_rounds,
            # As long as bcrypt takes. Else each login is told in the journal that more would be cut off.
            "max_password_length": 72,
        },
        "cache": {
            "enabled": True,
            "backend": "oslo_cache.memcache_pool",
            "memcache_servers": MEMCACHED,
            "memcache_dead_retry": CACHE_DEAD_S,
            "memcache_socket_timeout": 1.0,
            "memcache_pool_connection_get_timeout": 2,
            "expiration_time": cache_s,
            "backend_expiration_time": _REGION_ID_S,
        },
        # Its own default is an hour, in which a revoked token would go on being good where nobody was told.
        "revoke": {"cache_time": briefly_s},
        "catalog": {"cache_time": briefly_s},
        "oslo_middleware": {"enable_proxy_headers_parsing": True},
        "oslo_messaging_notifications": {"driver": "noop"},
    }


def _timer() -> str:
    # Twelve looks a period: a host that was away catches up early in it. And one whenever the clock is set: a host that
    # boots with a wrong one has keys of another time, and the others refuse its tokens as it does theirs.
    every = f"OnUnitActiveSec={_ROTATION_S // 12}"
    return timer("Rotation of Keystone's fernet keys", "OnBootSec=10", every, "AccuracySec=10", "OnClockChange=yes")


def _bootstrap(cloud: Cloud, vault: Vault) -> Step:
    url, public = cloud.url("keystone"), cloud.public_url("keystone")
    command = (
        "keystone-manage bootstrap --bootstrap-username admin --bootstrap-project-name admin "
        f"--bootstrap-region-id {cloud.region} --bootstrap-public-url {public} --bootstrap-internal-url {url} "
        f"--bootstrap-admin-url {url}"
    )
    return Step(
        name="create the admin user, project and identity endpoint",
        host=cloud.services["galera"].hosts[0].name,
        when="before",
        done=Command(
            awaits="Keystone's own user and endpoints",
            argv=("sh", "-c", "mariadb -N -B keystone 2>/dev/null | grep -qx 3"),
            stdin=(
                "SELECT count(*) FROM endpoint e JOIN local_user u ON u.name = 'admin' "
                f"WHERE e.url = IF(e.interface = 'public', '{public}', '{url}') AND e.region_id = '{cloud.region}'"
            ),
        ),
        run=Command(
            awaits="",
            # The password comes by standard input and goes on by the environment: no argument list shows it.
            argv=(
                "sh",
                "-ec",
                "systemctl start keystone-fernet.service; "
                "read -r OS_BOOTSTRAP_PASSWORD; export OS_BOOTSTRAP_PASSWORD; "
                f"exec su -m -s /bin/sh keystone -c '{command}'",
            ),
            stdin=vault.password("admin") + "\n",
            timeout=180,
            secret=True,
        ),
    )
