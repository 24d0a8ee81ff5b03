"""Horizon: the dashboard, on every controller behind the VIP's port 443.

Sessions are stored in Galera, so any controller can serve the next request. They are not cached, because caches are
node-local and would go stale.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pprint import pformat

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import Check, Http, Step
from fournines.model.strategies import ACTIVE_ACTIVE
from fournines.services import Options, Service
from fournines.services.openstack.common import database
from fournines.services.openstack.common.base import NEEDS
from fournines.services.openstack.common.daily_jobs import daily
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import MEMCACHED
from fournines.services.openstack.common.uwsgi import server_programs, uwsgi_ini, uwsgi_unit
from fournines.services.openstack.patches.startup import startup_hook
from fournines.services.sizing import sizes
from fournines.services.tls import authority_file
from fournines.state import Vault

PORT = 8088
_MANAGE = "/usr/share/openstack-dashboard/manage.py"
_STATIC = "/var/lib/openstack-dashboard/static"
_DEBIAN_SETTINGS = "/etc/openstack-dashboard/local_settings.py"
# Snippets load in name order, so this one overrides Debian's.
_SETTINGS = "/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"
_UWSGI = "/etc/horizon/fournines-uwsgi.ini"
_UNIT = "/etc/systemd/system/horizon.service"

_MAX_REQUEST_BYTES = 1 << 30
"""Django spools an upload to a temporary file before it authenticates the sender. Larger images must go to Glance
through the command-line client."""

_MIGRATION_SETTINGS = """
import sys

# No query timeouts: migrating a large table may take long.
if "migrate" in sys.argv:
    DATABASES["default"] = {**DATABASES["default"], "OPTIONS": {}}
"""

_RULES = {"SSH": 22, "DNS": 53, "HTTP": 80, "HTTPS": 443, "SMTP": 25, "MySQL": 3306, "RDP": 3389}
"""Ports that the security group form offers by name."""


class HorizonOptions(Options):
    processes: PositiveInt | None = None
    """Web server processes. Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt = 8
    """Threads of each process."""
    session_seconds: PositiveInt = 3600
    """Idle timeout of a session. A session also ends when its token expires."""


class Horizon(Service):
    name = "horizon"
    strategies = (ACTIVE_ACTIVE,)
    needs = NEEDS
    # The health check gets `/`, which redirects to the login form. Balanced by source address: style sheets have
    # content-hashed names, so they must come from the controller that rendered the page while package versions differ.
    endpoints = (Endpoint("horizon", PORT, published=443, plain=80, balance="source", keep_alive=True),)
    packages = ("openstack-dashboard", "python3-mysqldb", "uwsgi-core", "uwsgi-plugin-python3")
    options = HorizonOptions
    database = Database(
        service="horizon",
        schemas=("horizon",),
        package="openstack-dashboard",
        conf=None,
        migrate=f"{_MANAGE} migrate --noinput",
    )
    log_units = ("horizon.service", "horizon-clearsessions.service")
    jobs = ("horizon-clearsessions.service",)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        options = HorizonOptions.model_validate(cloud.services[self.name].options)
        # Debian's file generates a different secret key on each host, in a folder that only www-data may write to.
        yield File(path=_DEBIAN_SETTINGS, content=f"# See {_SETTINGS}.\n")
        yield File(
            path=_SETTINGS,
            content=settings_module(_settings(cloud, host, vault, options)) + _MIGRATION_SETTINGS,
            group="horizon",
            mode=0o640,
            secret=True,
        )
        yield File(
            path=_UWSGI,
            content=uwsgi_ini(
                wsgi_file="/usr/share/openstack-dashboard/wsgi.py",
                address=host.management,
                port=PORT,
                processes=options.processes or sizes(cloud).workers,
                threads=options.threads,
                options={
                    "static-map": f"/static={_STATIC}",
                    "limit-post": _MAX_REQUEST_BYTES,
                    # Otherwise every policy check warns that a project-scoped token is not system-scoped.
                    "env": "PYTHONWARNINGS=ignore::UserWarning:oslo_policy.policy",
                },
            ),
        )
        yield from startup_hook(cloud)
        yield from server_programs(cloud)
        yield File(path=_UNIT, content=uwsgi_unit("Horizon", user="horizon", ini_path=_UWSGI))
        description, command = "Removal of Horizon's expired sessions", f"{_MANAGE} clearsessions"
        yield from daily("horizon-clearsessions", description, user="horizon", command=command)
        yield Unit(name="horizon.service", reads=(_DEBIAN_SETTINGS, _SETTINGS, _UWSGI, _UNIT))

    def capacity(self, cloud: Cloud, endpoint: str) -> int:
        return sum(count * threads for count, threads in self.processes(cloud))

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int]]:
        options = HorizonOptions.model_validate(cloud.services[self.name].options)
        yield options.processes or sizes(cloud).workers, options.threads

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="Horizon to respond", url=f"http://{host.management}:{PORT}/auth/login/", timeout=5)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield database.create(cloud, vault, self.database)
        yield database.migrate(cloud, self.database)


def settings_module(settings: Mapping[str, object]) -> str:
    """A Python module that assigns each setting. Values are strings, numbers, and containers of them."""
    return "".join(f"{name} = {pformat(value, width=110, sort_dicts=False)}\n" for name, value in settings.items())


def _settings(cloud: Cloud, host: Host, vault: Vault, options: HorizonOptions) -> Mapping[str, object]:
    keystone, timers = cloud.url("keystone"), cloud.timers
    read = int(timers.database_read)
    return {
        "SECRET_KEY": vault.password("horizon secret key"),
        # The host's address and name are for health checks. HAProxy's send no Host header, so uWSGI uses the host name.
        "ALLOWED_HOSTS": [cloud.vip, host.management, host.name, *([cloud.public.name] if cloud.public else [])],
        "WEBROOT": "/",
        "SECURE_PROXY_SSL_HEADER": ("HTTP_X_FORWARDED_PROTO", "https"),
        "SESSION_COOKIE_SECURE": True,
        "CSRF_COOKIE_SECURE": True,
        # Uploaded images are spooled here on their way to Glance. /tmp is a tmpfs of half the host's memory.
        "FILE_UPLOAD_TEMP_DIR": "/var/tmp",  # noqa: S108
        "SESSION_ENGINE": "django.contrib.sessions.backends.db",
        "SESSION_TIMEOUT": options.session_seconds,
        "DATABASES": {
            "default": {
                "ENGINE": "django.db.backends.mysql",
                "NAME": "horizon",
                "USER": "horizon",
                "PASSWORD": vault.password("database horizon"),
                "HOST": "127.0.0.1",
                "PORT": 3306,
                # One connection per request, so that none outlives a failover of the writer.
                "CONN_MAX_AGE": 0,
                "OPTIONS": {
                    "connect_timeout": int(timers.database_connect),
                    "read_timeout": read,
                    "write_timeout": read,
                },
            }
        },
        "CACHES": {
            "default": {
                "BACKEND": "django.core.cache.backends.memcached.PyMemcacheCache",
                "LOCATION": MEMCACHED,
                # Without memcached Horizon is slower, but works.
                "OPTIONS": {"ignore_exc": True, "connect_timeout": 1, "timeout": 1},
            }
        },
        "OPENSTACK_KEYSTONE_URL": keystone,
        "OPENSTACK_ENDPOINT_TYPE": "internalURL",
        "OPENSTACK_SSL_CACERT": authority_file(cloud),
        "AVAILABLE_REGIONS": [(keystone, cloud.region)],
        "DEFAULT_SERVICE_REGIONS": {"*": cloud.region},
        "TIME_ZONE": "UTC",
        "SECURITY_GROUP_RULES": {
            **{
                f"all_{protocol}": {
                    "name": f"All {protocol.upper()}",
                    "ip_protocol": protocol,
                    "from_port": low,
                    "to_port": high,
                }
                for protocol, low, high in (("tcp", "1", "65535"), ("udp", "1", "65535"), ("icmp", "-1", "-1"))
            },
            **{
                name.lower(): {"name": name, "ip_protocol": "tcp", "from_port": str(port), "to_port": str(port)}
                for name, port in _RULES.items()
            },
        },
        "LOGGING": {
            "version": 1,
            "disable_existing_loggers": False,
            "formatters": {"plain": {"format": "%(levelname)s %(name)s %(message)s"}},
            "handlers": {"console": {"class": "logging.StreamHandler", "formatter": "plain"}},
            "root": {"handlers": ["console"], "level": "INFO"},
        },
    }
