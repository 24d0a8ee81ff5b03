"""The `Service` base class, and the catalogue of all services.

A service declares, as plain data, everything needed to deploy, check, predict and drill it. To add one, define a
subclass of `Service` in a module of this package or of a family's folder: `catalogue()` finds it, and no list is
edited. `memcached/service.py` is a small example; see also docs/internals/extending.md.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from types import MappingProxyType
from typing import Any, ClassVar, Literal, Self

from pydantic import ConfigDict

from fournines.model.cells import cell_of, name_in, service_of
from fournines.model.cloud import Cloud, Endpoint, Failover, Host, Needs, Placement, Role, Spread, Strategy
from fournines.model.columns import Letter
from fournines.model.managed import Managed
from fournines.model.offers import ConfigError
from fournines.model.overrides import Objection
from fournines.model.ports import LivenessProbe, Mesh, Port, Proxy, Serving
from fournines.model.profile import Profile
from fournines.model.resources import Resource
from fournines.model.spec.shorthands import ScalarLists
from fournines.model.steps import Check, Command, Disruption, OkToStop, PreflightCheck, Step
from fournines.registry import instances
from fournines.state import Vault


class Options(ScalarLists):
    """The keys that a service accepts under `services.NAME` in the cloud file, besides `strategy`."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    def sized(self, **defaults: int) -> Self:
        """A copy with these defaults for the options that the cloud file leaves unset."""
        return self.model_copy(update={name: size for name, size in defaults.items() if getattr(self, name) is None})


class VoterOptions(Options):
    """Options of a quorum-based service that can have an arbitrator."""

    tie_breaker: str | None = None
    """A further host that only votes: it runs Corosync's qnetd, or Galera's garbd."""


FactsByHost = Mapping[str, Mapping[str, Any]]
"""Host -> the output of `Service.facts` there; empty for a member that did not respond."""


@dataclass(frozen=True, slots=True)
class StatusLine:
    """A line of `nines status`."""

    text: str
    trouble: bool = False
    """A problem rather than information: `nines status` exits 1."""
    code: str = ""
    """See `fournines.codes`."""
    subject: str = ""
    """Tells problems with one code apart, such as the name of a Ceph health check; by default the service."""
    hosts: tuple[str, ...] = ()
    """The hosts that have the problem; by default those that the text names."""


@dataclass(frozen=True, slots=True)
class Certificate:
    """A certificate, issued by the cloud's CA, that a daemon on one host presents to clients, peers or servers."""

    name: str
    """Its name in the vault. Several hosts may share one certificate."""
    addresses: tuple[str, ...]
    """Subject alternative names: DNS names and IP addresses."""
    path: str
    """The PEM file on the host, with chain and key."""
    port: int | None
    """A port on the first of `addresses` that presents it by implicit TLS. None for a client certificate."""


@dataclass(frozen=True, slots=True)
class SplitBrainCheck:
    """A split-brain check: a write sent directly to one member, which must reject it while it is in a minority.

    The command finishes within 5 s, accumulates no data, and prints JSON: `accepted` (true, false, or null if the
    write could not be attempted) and `seen` (a short description of the response).
    """

    command: Command
    after_s: float = 0
    """Seconds for which an isolated member may still accept the write, until its failure detection expires."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Upgrade:
    """How an OpenStack project goes to a later release; see `ops/upgrade/`. The commands are for the shell of the
    service's Unix user. Its schema migration is that of its `database`."""

    packages: tuple[str, ...]
    """Prefixes of the names of the project's own packages, whichever service installs them."""
    check: str | None = None
    """The upgrade check. Exit status 1 is only a warning."""
    expand: str | None = None
    """The part of the schema migration that the previous release tolerates. The rest then follows the last host."""
    together: tuple[str, ...] = ()
    """RPC servers that reject messages of a later release. Old ones stop before the first new API starts."""
    online: str | None = None
    """The online data migrations, which must be complete before and after."""


class Service(ABC):
    """One component of the cloud, such as Galera or Keystone. A member is its copy on one host.

    A subclass must define `name`, `strategies`, `packages` and `resources`, and should define `health` and
    `log_units`. Everything else is optional. Instances are stateless, and methods only return data: they never
    contact a host.
    """

    name: ClassVar[str]
    """The name in the cloud file and in daemon ids: the upstream project's, such as `keystone`."""
    part_of: ClassVar[str | None] = None
    """The parent service, whose accounts this one uses."""
    roles: ClassVar[tuple[Role, ...]] = ("control",)
    """Hosts with any of these roles run the service."""
    strategies: ClassVar[tuple[Strategy, ...]]
    """The HA strategies that can be deployed, the default first."""
    voters: ClassVar[str | None] = None
    """Another service whose quorum applies to this one, as Corosync's does to Pacemaker."""
    designs: ClassVar[tuple[Strategy, ...]] = ()
    """Further strategies that can be checked and predicted, but not deployed."""
    external_options: ClassVar[tuple[str, ...]] = ()
    """The options without which `strategy: external` can be predicted, but not deployed."""
    beside: ClassVar[str | None] = None
    """Another service whose option `role` also moves this one to the hosts of that role."""
    arbitrates: ClassVar[str | None] = None
    """Another service. This one runs on its `tie_breaker` host, and nowhere else."""
    needs: ClassVar[tuple[Needs, ...]] = ()
    """Dependencies. They order the deployment, and feed the design checks and the prediction."""
    failover: ClassVar[Failover | None] = None
    """The interruption when a member fails and enough others survive. None: clients see none."""
    endpoints: ClassVar[tuple[Endpoint, ...]] = ()
    """The APIs that HAProxy serves on the VIP."""
    administers: ClassVar[bool] = True
    """Its Keystone account is an administrator, because it calls other services on its own behalf. Otherwise the
    account can only validate tokens."""
    by_default: ClassVar[bool] = True
    """Runs in every cloud that has hosts of its roles. Otherwise only if the cloud file lists it under `services`."""
    per_cell: ClassVar[bool] = False
    """Also placed on the controllers of each of the cloud's `cells`, as NAME.CELL; see `fournines.model.cells`."""
    shared: ClassVar[bool] = False
    """Only the identity region runs it. In a dependent region it is external if a service needs it, else absent."""
    on_demand: ClassVar[bool] = False
    """Runs only if another service needs it, or the cloud file lists it."""
    resource_patch: ClassVar[bool] = False
    """The service only saves CPU or memory, and runs only with `Profile.resource_patches`."""
    at_most: ClassVar[int | None] = None
    """The maximum number of members, spread over as many racks as possible. None: every host of its roles."""
    proxy: ClassVar[Proxy | None] = None
    """How each controller's local HAProxy reaches the members, under a strategy whose reach is `proxy`."""
    mesh: ClassVar[Mesh | None] = None
    """TLS tunnels between the members, for a daemon without TLS of its own."""
    liveness_probe: ClassVar[LivenessProbe | None] = None
    """The liveness probe of the main daemon, which is killed when it hangs. Only for a stateless daemon that restarts
    within a second or two."""
    ports: ClassVar[tuple[Port, ...]] = ()
    """Listening ports, besides those of `endpoints`, `proxy` and `mesh`. The firewall closes all others."""
    options: ClassVar[type[Options]] = Options
    """The model of its keys in the cloud file."""
    per_host: ClassVar[tuple[str, ...]] = ()
    """The `options` that a host may set for itself. Read them with `Placement.options_on`."""
    config_format: ClassVar[Literal["oslo", "ceph", "django"] | None] = None
    """The format of its configuration, if the operator may set any option with `config`; see `overrides/`."""
    config_files: ClassVar[tuple[str, ...]] = ()
    """The files that `config` changes, whichever service declares them. Empty: its own with the namespaces `oslo`."""
    oslo: ClassVar[tuple[str, ...]] = ()
    """The oslo.config namespaces of its configuration files, its own first; see `File.oslo`."""
    packages: ClassVar[tuple[str, ...]]
    """Debian packages."""
    upgrade: ClassVar[Upgrade | None] = None
    """The release upgrade of the project whose database this service has."""
    masked: ClassVar[tuple[str, ...]] = ()
    """Units of those packages that must be masked."""
    moved: ClassVar[tuple[str, ...]] = ()
    """Units that Pacemaker runs on one host at a time with its class `systemd`, under a strategy that it supervises,
    unless the service is `supervised`."""
    log_units: ClassVar[tuple[str, ...]] = ()
    """Units whose journal is the service's log, the main daemon first. `@*` matches every instance of a template."""
    jobs: ClassVar[tuple[str, ...]] = ()
    """The `log_units` that are one-shot jobs started by a timer or for each connection, not daemons."""
    helpers: ClassVar[tuple[str, ...]] = ()
    """The `log_units` that are auxiliary daemons: without them a member still serves all that predictions count on.
    Drilling one is not evidence about the loss of a member."""
    leaves: ClassVar[tuple[str, ...] | None] = None
    """Units stopped on a controller that ejects itself as an outlier (`supervision/outlier.py`). None: all daemons of
    `log_units` except API servers."""
    leaves_first: ClassVar[bool] = False
    """Stop `leaves` at once, seconds before other services' units: all requests stall until its clients have moved."""
    primary: ClassVar[str] = ""
    """The drill target that `NAME:primary` means, such as `writer` or `vip` (`fournines.drills.targets`)."""

    @property
    def cell(self) -> str | None:
        """The cell that this copy of a `per_cell` service belongs to; None for the service itself."""
        return cell_of(self.name)

    def cell_endpoints(self, cell: str, number: int) -> tuple[Endpoint, ...]:
        """The endpoints of a `per_cell` service in the cell with that name and id."""
        return ()

    def wanted(self, chosen: Mapping[str, Mapping[str, object]]) -> bool:
        """Whether the cloud runs the service. `chosen` holds the entries under `services`, not yet validated."""
        return self.by_default or self.name in chosen

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """The hosts eligible to run the service, in order. Empty: the cloud does not have the service."""
        return tuple(host for host in hosts if host.roles & {*self.roles})

    def with_external(self, external: Collection[str], hosts: tuple[Host, ...]) -> tuple[Host, ...] | None:
        """Its hosts in a cloud that connects to these external services. Empty: it is part of one of them. None: they
        make no difference."""
        return None

    def lacks(self, strategy: Strategy, options: Mapping[str, object], profile: Profile) -> Iterable[str]:
        """The unset options without which this strategy can be predicted, but not deployed."""
        return (key for key in self.external_options if strategy.supervisor == "elsewhere" and not options[key])

    def needs_for(self, strategy: Strategy, options: Mapping[str, object]) -> Iterable[Needs]:
        """The dependencies with this strategy and these options."""
        return self.needs

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        """The `ports` in this cloud."""
        return self.ports

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        """The daemons that have an OCF resource agent, the main one first."""
        return ()

    def supervised(self, cloud: Cloud) -> bool:
        """Whether Pacemaker runs those daemons through their agents; see `pacemaker/managed.py`."""
        return cloud.services[self.name].strategy.supervisor == "pacemaker" and any(self.serving(cloud))

    def managed(self, cloud: Cloud) -> Iterable[Managed]:
        """Its Pacemaker resources, if they are more than those daemons."""
        return ()

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        """Debian packages that only this cloud's options require."""
        return ()

    @abstractmethod
    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        """The desired state of one member, besides `packages` and `masked`."""

    def health(self, cloud: Cloud, host: Host) -> Check | None:
        """A check that passes when the member on that host is serving; a real round trip where possible."""
        return None

    def client_hosts(self, cloud: Cloud) -> tuple[Host, ...]:
        """For an external service: the hosts that get `client_resources`, and that check its `health` from outside."""
        return ()

    def client_resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        """What one of `client_hosts` needs to connect, including packages."""
        return ()

    def ok_to_stop(self, cloud: Cloud, host: Host) -> OkToStop | None:
        """A check that the member on that host is safe to restart, if the other members' health does not show that."""
        return None

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """What restarts on that host cost customers. A unit that none names gets a default from the strategy."""
        return ()

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        """A command that prints the state of the member on that host as one JSON object, for `nines status` and
        audits. Each service documents the keys in its class docstring."""
        return None

    def split_brain_check(self, cloud: Cloud, host: Host) -> SplitBrainCheck | None:
        """A write that the member on that host must reject without quorum."""
        return None

    def spread(self, cloud: Cloud) -> Spread:
        """The failure domain of the members, and how many domains may fail at once."""
        if self.voters is not None:
            return catalogue()[self.voters].spread(cloud)
        placement = cloud.services[self.name]
        members = len(placement.hosts)
        votes = members + (placement.tie_breaker is not None)
        spare = {"any": members - 1, "majority": (votes - 1) // 2, "all-but-one": 1, "elsewhere": 0}
        return Spread("host", max(0, min(spare[placement.strategy.alive], members - 1)))

    def parts(self, cloud: Cloud, host: Host) -> Iterable[str]:
        """Names of the disks on that host that the member needs to be complete."""
        return ()

    def quorum(self, said: FactsByHost) -> tuple[int, str] | None:
        """The number of members that serve together according to their facts, and a short description of that.
        None: the service is not quorum-based."""
        return None

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        """Lines for `nines status`. `facts` holds the facts of all services, by service name."""
        return ()

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        """Errors in a cloud file that is valid key by key but not as a whole. Reported before any other work."""
        return ()

    def objections(self, cloud: Cloud) -> Iterable[Objection]:
        """Errors in its `config` and `policy`."""
        # Imported here, since that package imports this module.
        from fournines.services.overrides import objections

        return objections(cloud, self)

    def oslo_groups(self, cloud: Cloud) -> Iterable[tuple[str, str]]:
        """For sections with custom names, such as backends: (section, the group whose options it takes)."""
        return ()

    def capacity(self, cloud: Cloud, endpoint: str) -> int | None:
        """Concurrent requests that one member can serve at that endpoint; None: no known limit. HAProxy stays below
        it, so that a busy member still answers health checks."""
        return None

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int | None]]:
        """(processes, threads of each) of every OpenStack daemon of one member; None for green threads. Database
        connections and memory are estimated from them."""
        return ()

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        """The `log_units` that exist in this cloud."""
        return self.log_units

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        """That endpoint, with its load balancing adjusted to this cloud."""
        return endpoint

    def fault_class(self, unit: str) -> Letter:
        """The fault class, in the budget table, of losing that daemon."""
        return "A"

    def fenced(self, cloud: Cloud) -> Iterable[Host]:
        """Hosts that Pacemaker must be able to fence for this service."""
        return ()

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        """The certificates that the member on that host presents."""
        return ()

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Actions that run once for the whole cloud, in order, such as creating a database."""
        return ()

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Steps that run after all other stages, because they may take days."""
        return ()

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        """Preflight checks for changes that are unsafe on a running cloud, such as removing a host that has guests."""
        return ()

    def force_quorum(self, lost: Collection[str]) -> Command | None:
        """A command that forces quorum without the `lost` hosts, which are powered off. `nines lost` runs it on each
        surviving member in turn. Must be idempotent."""
        return None

    def rolling_order(self, placement: Placement) -> tuple[Host, ...]:
        """The order of hosts in a rolling restart."""
        return placement.hosts


class _Catalogue(dict[str, Service]):
    def __missing__(self, key: str) -> Service:
        return _in_cell(key)


@cache
def _in_cell(name: str) -> Service:
    service = catalogue().get(service_of(name))
    if service is None or not service.per_cell or not cell_of(name):
        raise KeyError(name)
    return type(type(service).__name__, (type(service),), {"name": name, "roles": ("cell",), "primary": ""})()


@cache
def catalogue() -> Mapping[str, Service]:
    """Every service by name, sorted. Raises TypeError when two modules define the same name.

    Indexing also finds the copy for a cell, such as `galera.cell2`. Iteration, `in` and `get` do not.
    """
    return MappingProxyType(_Catalogue(instances(sys.modules[__name__], Service)))


@cache
def daemons(*cells: str) -> Mapping[str, tuple[Service, str]]:
    """Daemon name -> (service, unit). A daemon's name is its unit without `.service` and `@*`; a service's name
    stands for its main daemon. Those of these cells are named like `mariadb.cell2`."""
    every = catalogue().values()
    found = _daemons([each for each in every if each.roles != ("cell",)])
    for cell in cells:
        found |= _daemons([_in_cell(name_in(each.name, cell)) for each in every if each.per_cell])
    return found


def _daemons(found: Collection[Service]) -> dict[str, tuple[Service, str]]:
    every = [(service, unit) for service in found for unit in service.log_units if unit not in service.jobs]
    main = {service.name: (service, service.log_units[0]) for service in found if service.log_units}
    return {name_in(unit.removesuffix(".service").removesuffix("@*"), it.cell): (it, unit) for it, unit in every} | main
