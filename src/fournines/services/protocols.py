"""Optional protocols of a service. Generic code asks for one, with `service_as` or `implementing`, not for a name."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from ipaddress import IPv4Network
from typing import ClassVar

from fournines.model.cloud import Cloud, Host, Placement, Spread
from fournines.model.columns import Letter
from fournines.model.managed import Managed
from fournines.model.overrides import Objection
from fournines.model.ports import Exporter, LivenessProbe, Mesh, Port, Proxy, Serving
from fournines.model.protocols import Configurable
from fournines.model.resources import Resource
from fournines.model.service import Capability
from fournines.model.steps import Command, Disruption, OkToStop, Step
from fournines.model.visible import Visible
from fournines.services import Certificate, FactsByHost, SplitBrainCheck, StatusLine, service_as
from fournines.state import Vault


class Overridable(Configurable):
    """The operator may set any option with `config`, and any rule with `policy`."""

    config_files: ClassVar[tuple[str, ...]] = ()
    """The files that `config` changes, whichever service declares them. Empty: its own with the namespaces `oslo`."""
    oslo: ClassVar[tuple[str, ...]] = ()
    """The oslo.config namespaces of its configuration files, its own first; see `File.oslo`."""

    def oslo_groups(self, cloud: Cloud) -> Iterable[tuple[str, str]]:
        """For sections with custom names, such as backends: (section, the group whose options it takes)."""
        return ()

    def objections(self, cloud: Cloud) -> Iterable[Objection]:
        # Imported here, since that package imports this module.
        from fournines.services.overrides import objections

        return objections(cloud, self)


class Provisioned(Capability):
    """Needs more than `packages` and `resources` to be deployed."""

    masked: ClassVar[tuple[str, ...]] = ()
    """Units of those packages that must be masked."""

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        """Debian packages that only this cloud's options require."""
        return ()

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Actions that run once for the whole cloud, in order, such as creating a database."""
        return ()

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Steps that run after all other stages, because they may take days."""
        return ()


class Networked(Capability):
    """Has ports or certificates besides those of its APIs."""

    ports: ClassVar[tuple[Port, ...]] = ()
    """Listening ports, besides those of `endpoints`, `proxy` and `mesh`. The firewall closes all others."""
    proxy: ClassVar[Proxy | None] = None
    """How each controller's local HAProxy reaches the members, under a strategy whose reach is `proxy`."""
    mesh: ClassVar[Mesh | None] = None
    """TLS tunnels between the members, for a daemon without TLS of its own."""

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        """The `ports` in this cloud."""
        return self.ports

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        """The certificates that the member on that host presents."""
        return ()


class Supervised(Capability):
    """Its `log_units` differ in how they are supervised and drilled."""

    letter: ClassVar[Letter] = "A"
    """The `fault_class` of all its units."""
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
    stops_first: ClassVar[bool] = False
    """It reacts to other daemons' failures, so `nines shutdown` stops it before them."""
    liveness_probe: ClassVar[LivenessProbe | None] = None
    """The liveness probe of the main daemon, which is killed when it hangs. Only for a stateless daemon that restarts
    within a second or two."""
    primary: ClassVar[str] = ""
    """The drill target that `NAME:primary` means, such as `writer` or `vip` (`fournines.drills.targets`)."""

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        """The `log_units` that exist in this cloud."""
        return self.log_units

    def fault_class(self, unit: str) -> Letter:
        """The fault class, in the budget table, of losing that daemon."""
        return self.letter


class Monitored(Capability):
    """Reports more than its health to `nines status`."""

    exporter: ClassVar[Exporter | None] = None
    awaits_peer: ClassVar[str | None] = None
    """Text in the output of a health check that fails only because another member is missing."""

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        """A command that prints the state of the member on that host as one JSON object, for `nines status` and
        audits. A subclass of `Facts` declares its keys."""
        return None

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        """Lines for `nines status`. `facts` holds the facts of all services, by service name."""
        return ()


class Replicated(Capability):
    """Its fault tolerance does not follow from its strategy alone."""

    voters: ClassVar[str | None] = None
    """Another service whose quorum applies to this one, as Corosync's does to Pacemaker."""

    def spread(self, cloud: Cloud) -> Spread:
        """The failure domain of the members, and how many domains may fail at once."""
        if self.voters is not None:
            return service_as(cloud, self.voters, Replicated).spread(cloud)
        placement = cloud.services[self.name]
        members = len(placement.hosts)
        votes = members + (placement.tie_breaker is not None)
        spare = {"any": members - 1, "majority": (votes - 1) // 2, "all-but-one": 1, "elsewhere": 0}
        return Spread("host", max(0, min(spare[placement.strategy.alive], members - 1)))

    def parts(self, cloud: Cloud, host: Host) -> Iterable[str]:
        """Names of the disks on that host that the member needs to be complete."""
        return ()


class QuorumBased(Capability):
    """Serves only with a majority of its members."""

    def quorum(self, said: FactsByHost) -> tuple[int, str] | None:
        """The number of members that serve together according to their facts, and a short description of that.
        None: the service is not quorum-based."""
        return None

    def split_brain_check(self, cloud: Cloud, host: Host) -> SplitBrainCheck | None:
        """A write that the member on that host must reject without quorum."""
        return None

    def force_quorum(self, lost: Collection[str]) -> Command | None:
        """A command that forces quorum without the `lost` hosts, which are powered off. `nines lost` runs it on each
        surviving member in turn. Must be idempotent."""
        return None


class PacemakerManaged(Capability):
    """Has Pacemaker resources, under some strategies."""

    moved: ClassVar[tuple[str, ...]] = ()
    """Units that Pacemaker runs on one host at a time under active/backup, unless the service is `supervised`."""

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        """The daemons that have an OCF resource agent, the main one first."""
        return ()

    def supervised(self, cloud: Cloud) -> bool:
        """Whether Pacemaker runs those daemons through their agents; see `pacemaker/managed.py`."""
        return cloud.services[self.name].strategy.supervisor == "pacemaker" and any(self.serving(cloud))

    def managed(self, cloud: Cloud) -> Iterable[Managed]:
        """Its Pacemaker resources, if they are more than those daemons."""
        return ()

    def fenced(self, cloud: Cloud) -> Iterable[Host]:
        """Hosts that Pacemaker must be able to fence for this service."""
        return ()


class Drainable(Capability):
    """Its restarts need care."""

    restart_impact: ClassVar[str | None] = None
    """What a restart of its main daemon costs customers, if that is its only disruption. Empty: nothing."""

    def ok_to_stop(self, cloud: Cloud, host: Host) -> OkToStop | None:
        """A check that the member on that host is safe to restart, if the other members' health does not show that."""
        return None

    def disruptions(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Disruption]:
        """What restarts on that host cost customers. A unit that none names gets a default from the strategy."""
        if self.restart_impact is not None:
            yield Disruption(units=self.log_units[:1], impact=self.restart_impact)

    def rolling_order(self, placement: Placement) -> tuple[Host, ...]:
        """The order of hosts in a rolling restart."""
        return placement.hosts


class External(Capability):
    """Runs elsewhere, under some strategies, and is configured on its clients."""

    def client_hosts(self, cloud: Cloud) -> tuple[Host, ...]:
        """For an external service: the hosts that get `client_resources`, and that check its `health` from outside."""
        return ()

    def client_resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        """What one of `client_hosts` needs to connect, including packages."""
        return ()


class Sized(Capability):
    """Counts towards the memory and the database connections of its hosts."""

    database_connections: ClassVar[int] = 0
    """Of an optional service on one controller, for each step of `Sizes.workers`."""

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int | None]]:
        """(processes, threads of each) of every OpenStack daemon of one member; None for green threads. Database
        connections and memory are estimated from them."""
        return ()


class Predicted(Capability):
    """Users see the service: it has rows in the prediction, and `nines check` finds their single points of failure."""

    visible: ClassVar[tuple[Visible, ...]] = ()


TempestSections = dict[str, dict[str, str | int | bool | tuple[str, ...]]]


class TempestPlugin(Capability):
    """Has a plugin in Tempest's requirements, whose tests run in a cloud with the service."""

    tempest_package: ClassVar[str] = ""
    """The first part of its test IDs."""
    tempest_area: ClassVar[str] = ""
    tempest_smoke: ClassVar[tuple[str, ...]] = ()
    """Further scenarios that get the tag `smoke`."""

    def tempest_settings(self, cloud: Cloud, prefix: str, endpoint: str, free: IPv4Network) -> TempestSections:
        """Its part of tempest.conf, given the run's name prefix, its endpoint type, and a range for subnets."""
        return {}
