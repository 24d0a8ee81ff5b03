"""The base class of OpenStack services: uWSGI APIs and other daemons under our own systemd units, a database with its
schema, and a Keystone user with endpoints.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import ClassVar

from pydantic import PositiveInt

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.columns import Letter
from fournines.model.ports import Serving
from fournines.model.protocols import LoadBalanced
from fournines.model.resources import Absent, File, Resource, Unit
from fournines.model.steps import Check, Disruption, Http, Step
from fournines.model.strategies import ACTIVE_ACTIVE, ACTIVE_BACKUP
from fournines.programs import on_host
from fournines.services import Options
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack.common import database, oslo, serving
from fournines.services.openstack.common.daily_jobs import daily
from fournines.services.openstack.common.database import Database
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.common.uwsgi import ARENAS, audited, server_programs, uwsgi_ini, uwsgi_unit
from fournines.services.openstack.patches.startup import startup_hook, startup_module
from fournines.services.pacemaker import service as pacemaker
from fournines.services.pacemaker.managed import moved_units
from fournines.services.protocols import Drainable, Overridable, PacemakerManaged, Provisioned, Sized, Supervised
from fournines.services.render import START_TIMEOUT, IniValue, ini, restart_after, run_as, unit
from fournines.services.sizing import sizes
from fournines.state import Vault

NEEDS = (
    *database.NEEDS,
    Needs("haproxy", "any"),
    Needs("keystone", "any"),
    Needs("memcached", "local", soft=True),
)
"""The dependencies of every OpenStack API."""
BUS = Needs("rabbitmq", "majority", changes=True)

_UNITS = "/etc/systemd/system"
_MAX_BODY_BYTES = 8 << 20
"""Of a request to an API. Heat's own limit, the largest, is 1 MiB."""


class ApiOptions(Options):
    processes: PositiveInt | None = None
    """API processes. Default: 1 to 8, by the controllers' cores and memory; 1 in a lab."""
    threads: PositiveInt = 8
    """Threads of each API process."""


class LightApiOptions(ApiOptions):
    processes: PositiveInt | None = None
    """API processes. Default: 1 or 2, by the controllers' cores and memory; 1 in a lab."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WsgiApp:
    """A WSGI application under uWSGI, behind the load balancer's `endpoint`."""

    unit: str
    """Unit name without `.service`."""
    endpoint: str
    application: str
    """Path of its WSGI script."""
    processes: int = 1
    threads: int = 8
    """Enough that a few slow requests do not block the load balancer's health check; 1 if it is not thread-safe."""
    warm_up: str = ""
    """`METHOD PATH` of a request that each worker sends itself before it serves. It should exercise the usual path."""
    options: Mapping[str, IniValue] = field(default_factory=dict[str, IniValue])
    """Additional uWSGI options."""
    program: File | None = None
    """That script, if it is ours."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Worker:
    """A daemon that does not run under uWSGI."""

    unit: str
    """Unit name without `.service`."""
    command: str
    processes: int = 1
    """The number of worker processes that its configuration sets."""
    notifies: bool = True
    """Whether it signals readiness to systemd (`Type=notify`)."""
    listens: bool = True
    """Whether it keeps a connection to the broker."""
    after: tuple[str, ...] = ()
    """Units for `After=` and `Wants=`."""
    requires: tuple[str, ...] = ()
    """Units for `After=` and `Requires=`."""
    program: File | None = None
    """Our code that it runs: a plugin, or a launcher that replaces upstream's."""
    leaves_children: bool = False
    """Child processes survive a restart, and the next instance adopts them (`KillMode=process`)."""
    precondition: str | None = None
    """A command, run as root, that must succeed before each start."""
    environment: tuple[str, ...] = ()
    scratch: str | None = None
    """A folder of temporary files. It is emptied before each start, since a killed daemon leaves its files behind."""


def wsgi_module(name: str) -> str:
    """The path of an application's module. Unlike the scripts in /usr/bin, it also exists in later releases."""
    return f"/usr/lib/python3/dist-packages/{name.replace('.', '/')}.py"


def single_process_worker(unit: str, program: str, arguments: str) -> Worker:
    """A daemon that the on-host `program` runs in one process, where upstream uses several."""
    file = File(path=f"/usr/local/lib/fournines/{program}", content=on_host(program))
    return Worker(unit=unit, command=f"/usr/bin/python3 {file.path} {arguments}", program=file)


def single_process_removal(cloud: Cloud, program: str) -> Iterable[Resource]:
    """Removes the program of a `single_process_worker` from real hosts, where earlier releases installed it."""
    if not cloud.profile.resource_patches:
        yield Absent(path=f"/usr/local/lib/fournines/{program}")


class OpenStack(LoadBalanced, Overridable, Provisioned, Supervised, PacemakerManaged, Drainable, Sized):
    """An OpenStack service, active on every host of its roles."""

    strategies = (ACTIVE_ACTIVE, ACTIVE_BACKUP)
    needs = (*NEEDS, BUS)
    config_format = "oslo"
    user: ClassVar[str]
    """Unix user of its daemons."""
    database: ClassVar[Database | None] = None
    heartbeat: ClassVar[tuple[str, str]] = ("", "")
    """The table and column that hold the last heartbeat of each daemon on the controllers; empty if there are none."""
    ceph_clients: ClassVar[tuple[ceph.Client, ...]] = ()
    """Its Ceph users, in a cloud with Ceph."""

    def apis(self, cloud: Cloud) -> Iterable[WsgiApp]:
        """The service's APIs, sized for this cloud."""
        return ()

    def api(
        self, cloud: Cloud, application: str, warm_up: str = "", options: Mapping[str, IniValue] | None = None
    ) -> WsgiApp:
        """The unit NAME-api behind the endpoint NAME, sized by the service's `ApiOptions`."""
        own = self.settings if isinstance(self.settings, ApiOptions) else ApiOptions()
        default = min(2, sizes(cloud).workers) if isinstance(own, LightApiOptions) else sizes(cloud).workers
        app = WsgiApp(unit=f"{self.name}-api", endpoint=self.name, application=application, warm_up=warm_up)
        return replace(app, processes=own.processes or default, threads=own.threads, options=options or {})

    def workers(self, cloud: Cloud) -> Iterable[Worker]:
        """The service's other daemons."""
        return ()

    @abstractmethod
    def files(self, cloud: Cloud, host: Host, vault: Vault) -> Mapping[str, Sections]:
        """Path -> content of each oslo.config file. A change to one restarts all daemons of the service."""

    def namespaces(self, path: str) -> tuple[str, ...]:
        """The oslo.config namespaces of that file; by default `oslo`."""
        return self.oslo

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        yield from startup_hook(cloud)
        files = self.files(cloud, host, vault)
        reads = [*files, startup_module(cloud)]
        for client in self._ceph_clients(cloud):
            yield from ceph.client_files(cloud, host, vault, client.user, self.user)
            reads += [ceph.CONF, ceph.keyring_of(vault, client.user)]
        reads = list(dict.fromkeys(reads))
        groups = tuple(self.oslo_groups(cloud))
        for path, sections in files.items():
            yield File.private(path, ini(sections), group=self.user, oslo=self.namespaces(path), oslo_groups=groups)
        if self.database and self.database.purge:
            description = f"Removal of what was deleted in {self.name} long ago"
            yield from daily(f"{self.name}-purge", description, user=self.user, command=self.database.purge)
        if self.endpoints:
            yield from server_programs(cloud)
        ports = {endpoint.name: endpoint.port for endpoint in self.endpoints}
        for api in self.apis(cloud):
            ini_path = f"/etc/{self.user}/fournines-{api.unit}-uwsgi.ini"
            path = f"{_UNITS}/{api.unit}.service"
            yield File(
                path=ini_path,
                content=uwsgi_ini(
                    audit_name=audited(cloud, api.endpoint),
                    wsgi_file=api.application,
                    address=host.management,
                    port=ports[api.endpoint],
                    processes=api.processes,
                    threads=api.threads,
                    warm_up=api.warm_up,
                    options={"body-limit": _MAX_BODY_BYTES, **api.options},
                ),
            )
            yield File(path=path, content=uwsgi_unit(api.unit, user=self.user, ini_path=ini_path))
            own_files = (ini_path, path)
            if api.program:
                yield api.program
                own_files = (*own_files, api.program.path)
            yield Unit(name=f"{api.unit}.service", reads=(*reads, *own_files))
        for worker in self.workers(cloud):
            path = f"{_UNITS}/{worker.unit}.service"
            own_files = (path,)
            if worker.program:
                yield worker.program
                own_files = (path, worker.program.path)
            yield File(path=path, content=worker_unit(worker, self.user))
            yield Unit(name=f"{worker.unit}.service", reads=(*reads, *own_files))

    def fault_class(self, unit: str) -> Letter:
        """Daemons that serve clients are load-balanced (A); the others take their work from queues (E)."""
        return "A" if unit.endswith(("-api.service", "-api-cfn.service", "-metadata.service", "proxy.service")) else "E"

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        endpoints = {endpoint.name: endpoint for endpoint in self.endpoints}
        yield from (serving.api(cloud, self.name, api.unit, endpoints[api.endpoint].port) for api in self.apis(cloud))
        for worker in self.workers(cloud):
            if endpoint := endpoints.get(worker.unit):
                yield serving.api(cloud, self.name, worker.unit, endpoint.port, endpoint.path)
            else:
                yield (serving.rpc_server if worker.listens else serving.other)(cloud, self.name, worker.unit)

    def capacity(self, cloud: Cloud, endpoint: str) -> int | None:
        return next((api.processes * api.threads for api in self.apis(cloud) if api.endpoint == endpoint), None)

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int | None]]:
        yield from ((api.processes, api.threads) for api in self.apis(cloud))
        yield from ((worker.processes, None) for worker in self.workers(cloud))

    def health(self, cloud: Cloud, host: Host) -> Check:
        if not self.endpoints:
            return oslo.broker_connected(cloud, [f"{worker.unit}.service" for worker in self.workers(cloud)])
        units = [f"{daemon.unit}.service" for daemon in (*self.apis(cloud), *self.workers(cloud))]
        return Http(
            awaits=f"{self.name} to respond",
            units=tuple(unit for unit in units if unit not in moved_units(cloud, self.name)),
            url=f"http://{host.management}:{self.endpoints[0].port}/",
            status=(200, 300),
            timeout=5,
        )

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        if self.database:
            yield from database.steps(cloud, vault, self.database)
        if clients := self._ceph_clients(cloud):
            pools = [pool for client in clients for pool in client.pools]
            users = {f"client.{client.user}": client.caps for client in clients}
            yield ceph.provide(cloud, vault, self.name, pools=pools, users=users)
        yield from (pacemaker.start_step(cloud, unit) for unit in moved_units(cloud, self.name))

    def long_jobs(self, cloud: Cloud, host: Host, reason: str) -> Iterable[Disruption]:
        """How customers' jobs finish before a restart or maintenance. `reason` marks what is disabled meanwhile."""
        return ()

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        return (*super().disruptions(cloud, host, vault), *self.long_jobs(cloud, host, "nines restart"))

    def _ceph_clients(self, cloud: Cloud) -> tuple[ceph.Client, ...]:
        return self.ceph_clients if ceph.used(cloud) else ()


def worker_unit(worker: Worker, user: str) -> str:
    return unit(
        worker.unit,
        unit=[
            ("After", " ".join(["network.target", *worker.after, *worker.requires])),
            *([("Requires", " ".join(worker.requires))] if worker.requires else []),
            *([("Wants", " ".join(worker.after))] if worker.after else []),
            ("StartLimitIntervalSec", "0"),
        ],
        service=[
            *([("Type", "notify"), ("NotifyAccess", "all")] if worker.notifies else []),
            *run_as(user),
            ("RuntimeDirectory", f"{user} lock/{user}"),
            # The service's other daemons share these directories.
            ("RuntimeDirectoryPreserve", "yes"),
            ("WorkingDirectory", f"/var/lib/{user}"),
            ("Environment", ARENAS),
            # Stable queue names consist of the host name and this name.
            ("Environment", f"OS_OSLO_MESSAGING_RABBIT__PROCESSNAME={worker.unit}"),
            *(("Environment", each) for each in worker.environment),
            *([("ExecStartPre", f"+{worker.precondition}")] if worker.precondition else []),
            # These are whole disk images, and upstream removes few of them: the system disk would fill over months.
            *([("ExecStartPre", f"-/usr/bin/find {worker.scratch} -mindepth 1 -delete")] if worker.scratch else []),
            ("ExecStart", worker.command),
            START_TIMEOUT,
            ("TimeoutStopSec", "30"),
            ("KillMode", "process" if worker.leaves_children else "mixed"),
            *restart_after("2"),
            # Each start costs seconds of CPU, so a restart loop must back off.
            ("RestartSteps", "5"),
            ("RestartMaxDelaySec", "30"),
            ("LimitNOFILE", "65536"),
        ],
    )
