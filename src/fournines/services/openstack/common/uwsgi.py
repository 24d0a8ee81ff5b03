"""Runs an OpenStack API under uWSGI, with our own systemd unit.

Debian's units bind all addresses, which collides with HAProxy on the VIP. They also pull in a local database and
broker, which block the API when their start hangs.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.model.cloud import ALIVE, Cloud
from fournines.model.resources import File, Resource
from fournines.model.steps import Command
from fournines.programs import on_host
from fournines.services import logs
from fournines.services.render import START_TIMEOUT, IniValue, ini, restart_after, run_as, unit

ARENAS = "MALLOC_ARENA_MAX=2"
"""glibc's default of one malloc arena per thread wastes memory with many threads."""
DRAIN = "/usr/local/lib/fournines/drain.py"
_LOADER = "/usr/local/lib/fournines/application.py"
_AUDIT = "/usr/local/lib/fournines/audit_api.py"
_NO_OPTIONS: Mapping[str, IniValue] = {}


def uwsgi_ini(
    *,
    wsgi_file: str,
    address: str,
    port: int,
    processes: int,
    threads: int,
    warm_up: str = "",
    audit_name: str = "",
    options: Mapping[str, IniValue] = _NO_OPTIONS,
) -> str:
    """The INI file of a server that speaks plain HTTP to HAProxy. The host needs `server_programs`.

    `wsgi_file` defines `application`. `warm_up` is the request of `onhost/warm_up.py`. `options` are added as they are.
    `audit_name`: see `audited`.
    """
    return ini(
        {
            "uwsgi": {
                "plugins": "python3",
                # Needs a free thread but bypasses the application: every controller checks every API constantly.
                "route": f"^{ALIVE}$ return:200",
                # The loader imports `application`.
                "wsgi-file": _LOADER,
                "application": _AUDIT if audit_name else wsgi_file,
                **({"audited": wsgi_file, "audit-name": audit_name} if audit_name else {}),
                **({"first": warm_up} if warm_up else {}),
                "http-socket": f"{address}:{port}",
                "master": True,
                "processes": processes,
                "threads": threads,
                "enable-threads": True,
                # Each worker loads the application itself: OpenStack is not safe to fork after import.
                "lazy-apps": True,
                # Exit and restart if the application fails to load, as with a slow database. Otherwise uWSGI
                # returns 500 forever.
                "need-app": True,
                "thunder-lock": True,
                "no-orphans": True,
                "die-on-term": True,
                "close-on-exec": True,
                "buffer-size": 65535,
                "http-raw-body": True,
                "http-chunked-input": True,
                "add-header": "Connection: close",
                "socket-timeout": 30,
                "listen": 100,
                "disable-logging": True,
                "log-5xx": True,
                # The default has the query string, which may be signed.
                "log-format": "%(method) %(var.PATH_INFO) %(status) in %(msecs) ms",
                # A client disconnect is not an application error.
                "ignore-sigpipe": True,
                "ignore-write-errors": True,
                "disable-write-exception": True,
                **options,
            }
        }
    )


def audited(cloud: Cloud, name: str) -> str:
    """The API's name in the audit trail; empty in a cloud without one."""
    return name if logs.NAME in cloud.services else ""


def drain_program() -> Iterable[Resource]:
    """Installs `drain.py`, which the units run so that a stop or start loses no request."""
    yield File(path=DRAIN, content=on_host("drain.py"))


def server_programs(cloud: Cloud) -> Iterable[Resource]:
    """What a host needs for `uwsgi_unit` and `uwsgi_ini`."""
    yield from drain_program()
    if logs.NAME in cloud.services:
        yield File(path=_AUDIT, content=on_host("audit_api.py"))
    if cloud.profile.resource_patches:
        yield File(path=_LOADER, content=on_host("application.py"))
    else:
        yield File(path=_LOADER, content=f"{on_host('warm_up.py')}\n\napplication = load()\n")


def out_of_service(servers: Iterable[str], *, out: bool) -> Command:
    """Drains the host's `servers` (ADDRESS:PORT) in parallel, or reopens them. Prints those that did not drain."""
    # MAINPID makes drain.py wait as it does in ExecStop. The server keeps running.
    verb = f"MAINPID=1 python3 {DRAIN} drain" if out else f"python3 {DRAIN} open"
    script = "; ".join([*(f"{verb} {server} &" for server in sorted(servers)), "wait"]).replace("&;", "&")
    return Command.shell(script, awaits="connections to drain", timeout=120)


def uwsgi_unit(
    name: str, *, user: str, ini_path: str, before: Iterable[str] = (), more: Iterable[tuple[str, str]] = ()
) -> str:
    """The systemd unit of a server. The host needs `server_programs`.

    `before` are commands that run as root before the start. `more` are additional [Service] settings.
    """
    drain = f"+/usr/bin/python3 {DRAIN}"
    return unit(
        name,
        # At shutdown, stop before the proxies that lead to other APIs and to the database.
        unit=[("After", "network.target haproxy.service haproxy-local.service"), ("StartLimitIntervalSec", "0")],
        service=[
            ("Type", "notify"),
            ("NotifyAccess", "all"),
            *run_as(user),
            ("RuntimeDirectory", f"{user} lock/{user}"),
            # The service's other daemons share these directories.
            ("RuntimeDirectoryPreserve", "yes"),
            ("WorkingDirectory", f"/var/lib/{user}"),
            ("Environment", ARENAS),
            # Stable queue names consist of the host name and this name. An idle uWSGI worker does not schedule green
            # threads, so AMQP heartbeats need a native thread.
            ("Environment", f"OS_OSLO_MESSAGING_RABBIT__PROCESSNAME={name}"),
            ("Environment", "OS_OSLO_MESSAGING_RABBIT__HEARTBEAT_IN_PTHREAD=true"),
            *(("ExecStartPre", f"+{command}") for command in before),
            ("ExecStartPre", f"{drain} close {ini_path}"),
            ("ExecStart", f"/usr/bin/uwsgi_python3 --ini {ini_path}"),
            ("ExecStartPost", f"{drain} open {ini_path}"),
            ("ExecStop", f"{drain} drain {ini_path}"),
            START_TIMEOUT,
            # Applies separately to ExecStop, which has its own timeout, and to the server's exit.
            ("TimeoutStopSec", "40"),
            ("KillMode", "mixed"),
            *restart_after("2"),
            ("LimitNOFILE", "65536"),
            *more,
        ],
    )
