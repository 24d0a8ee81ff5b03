"""Horizon: the dashboard, on every controller behind the VIP's port 443.

Sessions are stored in Galera, so any controller can serve the next request. They are not cached, because caches are
node-local and would go stale.
"""

from __future__ import annotations

from collections.abc import Iterable

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Endpoint, Host
from fournines.model.ports import Serving
from fournines.model.protocols import LoadBalanced, Scheduled, Upgradable
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.steps import Check, Http, Step
from fournines.model.strategies import ACTIVE_ACTIVE, ACTIVE_BACKUP
from fournines.programs import on_host
from fournines.services import Options, Upgrade
from fournines.services.openstack import heat
from fournines.services.openstack.common import database, scratch, serving
from fournines.services.openstack.common.base import NEEDS
from fournines.services.openstack.common.daily_jobs import daily
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.uwsgi import audited, server_programs, uwsgi_ini, uwsgi_unit
from fournines.services.openstack.horizon import plugins, settings, uploads
from fournines.services.openstack.horizon.onhost import horizon_templates
from fournines.services.openstack.patches.startup import startup_hook
from fournines.services.protocols import Overridable, PacemakerManaged, Provisioned, Sized, Supervised
from fournines.services.sizing import sizes
from fournines.state import Vault

PORT = 8088
_MANAGE = "/usr/share/openstack-dashboard/manage.py"
_STATIC = "/var/lib/openstack-dashboard/static"
_DEBIAN_SETTINGS = "/etc/openstack-dashboard/local_settings.py"
# Snippets load in name order, so this one overrides Debian's.
_SETTINGS = "/etc/openstack-dashboard/local_settings.d/_9999_fournines.py"
_UWSGI = "/etc/horizon/fournines-uwsgi.ini"
_UNIT = "/etc/systemd/system/horizon.service"
_LOCAL = "/usr/lib/python3/dist-packages/openstack_dashboard/local"
_MODULES = ("horizon_login.py", "horizon_overrides.py")
_SIZE_CHECK = f"{settings.TEMPLATES}/horizon/_custom_head_js.html"
_LOGINS = ("{ path,url_dec -m beg /auth/ }", 200)
"""A failed login shows the form again. Keystone's limit would not apply, since it sees a controller's address."""

_HOME = "/var/lib/horizon"
_COPY_COMPRESSED = (
    f"-/bin/sh -c 'rm -rf {_HOME}/static && cd {_STATIC}/.. && "
    f"cp -r --parents static/dashboard/css static/dashboard/js {_HOME}'"
)
"""Installing a plugin or upgrading a library replaces the compressed style sheets and scripts, whose names are hashes.
A running Horizon links to the old names until it restarts, so it serves those from a copy."""


class HorizonOptions(Options):
    processes: PositiveInt | None = None
    """Web server processes. Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt = 8
    """Threads of each process."""
    session_seconds: PositiveInt = 3600
    """Idle timeout of a session. A session also ends when its token expires."""
    uploads_gigabytes: scratch.Gigabytes | None = None
    """Room for uploads in progress, reserved on each controller's system disk. Default: a quarter of its free space
    beyond 10 GiB, from 0.25 to 8; in a container 2, in memory."""


class Horizon(Scheduled, LoadBalanced, Upgradable, Overridable, Provisioned, Supervised, PacemakerManaged, Sized):
    name = "horizon"
    strategies = (ACTIVE_ACTIVE, ACTIVE_BACKUP)
    needs = NEEDS
    shared = True
    # The health check gets `/`, which redirects to the login form. Balanced by source address: style sheets have
    # content-hashed names, so they must come from the controller that rendered the page while package versions differ.
    endpoints = (Endpoint("horizon", PORT, published=443, plain=80, balance="source", keep_alive=True, logins=_LOGINS),)
    packages = ("openstack-dashboard", "python3-mysqldb", "uwsgi-core", "uwsgi-plugin-python3")
    options = HorizonOptions
    settings: HorizonOptions
    config_format = "django"
    config_files = (_SETTINGS,)
    database = Database.of("horizon", package="openstack-dashboard", conf=None, migrate=f"{_MANAGE} migrate --noinput")
    upgrade = Upgrade(packages=("openstack-dashboard", *(each.package for each in plugins.PLUGINS)))
    log_units = ("horizon.service", "horizon-clearsessions.service")
    jobs = ("horizon-clearsessions.service",)

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return [*(plugin.package for plugin in plugins.used(cloud)), *scratch.packages(cloud, self.name)]

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        options = self.settings
        modules = {f"{_LOCAL}/{name}": on_host(name) for name in _MODULES}
        yield from (File(path=path, content=source) for path, source in modules.items())
        yield Directory(path=settings.TEMPLATES)
        yield Directory(path=f"{settings.TEMPLATES}/horizon")
        yield File(path=_SIZE_CHECK, content=uploads.size_check())
        if "heat" in cloud.services:
            yield heat.template_rules(cloud, horizon_templates.RULES)
        # Debian's file generates a different secret key on each host, in a folder that only www-data may write to.
        yield File(path=_DEBIAN_SETTINGS, content=f"# See {_SETTINGS}.\n")
        yield File.private(_SETTINGS, settings.snippet(cloud, host, vault, options.session_seconds), group="horizon")
        yield File(
            path=_UWSGI,
            content=uwsgi_ini(
                audit_name=audited(cloud, self.name),
                wsgi_file="/usr/share/openstack-dashboard/wsgi.py",
                address=host.management,
                port=PORT,
                processes=options.processes or sizes(cloud).workers,
                threads=options.threads,
                options={
                    "static-map": f"/static={_STATIC}",
                    "static-map2": f"/static={_HOME}",
                    "limit-post": uploads.MAX_REQUEST_BYTES,
                    # Otherwise every policy check warns that a project-scoped token is not system-scoped.
                    "env": "PYTHONWARNINGS=ignore::UserWarning:oslo_policy.policy",
                },
            ),
        )
        yield from startup_hook(cloud)
        yield from server_programs(cloud)
        copy = [("ExecStartPre", _COPY_COMPRESSED)]
        yield File(path=_UNIT, content=uwsgi_unit("Horizon", user="horizon", ini_path=_UWSGI, more=copy))
        description, command = "Removal of Horizon's expired sessions", f"{_MANAGE} clearsessions"
        yield from daily("horizon-clearsessions", description, user="horizon", command=command)
        unit = Unit(name="horizon.service", reads=(_DEBIAN_SETTINGS, _SETTINGS, _UWSGI, _UNIT, _SIZE_CHECK, *modules))
        yield from scratch.UPLOADS.added_to([unit], host, options.uploads_gigabytes)

    def capacity(self, cloud: Cloud, endpoint: str) -> int:
        return sum(count * threads for count, threads in self.processes(cloud))

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int]]:
        options = self.settings
        yield options.processes or sizes(cloud).workers, options.threads

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        yield serving.api(cloud, self.name, "horizon", PORT, "/auth/login/")

    def health(self, cloud: Cloud, host: Host) -> Check:
        return Http(awaits="Horizon to respond", url=f"http://{host.management}:{PORT}/auth/login/", timeout=5)

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        yield from database.steps(cloud, vault, self.database)
        yield from map(scratch.UPLOADS.step, cloud.services[self.name].hosts)
