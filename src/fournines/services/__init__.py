"""One file a service, found by module name: there is no list to edit.

A service declares, as plain data, all that others need to deploy, check, predict and break it. Each module in
this folder that defines one subclass of `Service` adds that service; `catalogue()` finds them.
"""

from __future__ import annotations

import sys
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, ClassVar, Self

from pydantic import BaseModel, ConfigDict

from fournines.model.cloud import Cloud, Endpoint, Failover, Host, Needs, Placement, Role, Spread, Strategy
from fournines.model.columns import Letter
from fournines.model.offers import Complaint
from fournines.model.ports import Mesh, Port, Proxy, Pulse
from fournines.model.resources import Resource
from fournines.model.steps import Check, Command, Obstacle, Spared, Step
from fournines.registry import instances
from fournines.state import Vault


class Options(BaseModel):
    """The keys that a service takes under `services.NAME` in the spec, besides `strategy`."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    def sized(self, **defaults: int) -> Self:
        """With these defaults for the options that the cloud file leaves out."""
        return self.model_copy(update={name: size for name, size in defaults.items() if getattr(self, name) is None})


class VoterOptions(Options):
    """Of a service in whose votes somebody may join that serves nothing."""

    tie_breaker: str | None = None
    """A host that only votes (Corosync's qnetd, Galera's garbd). Checked and predicted, not built."""


Said = Mapping[str, Mapping[str, Any]]
"""Host -> the facts that its member tells."""


@dataclass(frozen=True, slots=True)
class Remark:
    """A line of `nines status`."""

    text: str
    trouble: bool = False
    """It is a problem: `nines status` exits 1."""
    code: str = ""
    """See `fournines.codes`."""


@dataclass(frozen=True, slots=True)
class Certificate:
    """A certificate of the cloud's authority that a daemon on one host shows, to clients, peers or servers."""

    name: str
    """In the vault; several hosts may share one."""
    addresses: tuple[str, ...]
    """DNS names and addresses that it is good for."""
    path: str
    """Where it lies on the host, with its key."""
    port: int | None
    """Where it is shown, TLS beginning with the first byte, at the first of `addresses`. None: by clients only."""


@dataclass(frozen=True, slots=True)
class Trial:
    """A try to have one member of a service accept something, itself and by no other's help: for drills that cut it
    off. It leaves nothing behind that would grow.

    The command prints {accepted: true, false, or null where it could not be tried, seen: in words}, within 5 s after
    its start.
    """

    command: Command
    after_s: float = 0
    """For so long a member that was cut off may still accept it: until timers have run out."""


class Service(ABC):
    """One thing that the cloud offers or stands on. Instances hold no state."""

    name: ClassVar[str]
    """As in the spec and in daemon ids: the upstream project's own name, such as `keystone`."""
    part_of: ClassVar[str | None] = None
    """The service that it belongs to and whose accounts it uses, where that is another one."""
    roles: ClassVar[tuple[Role, ...]] = ("control",)
    """Hosts with one of these run it."""
    strategies: ClassVar[tuple[Strategy, ...]]
    """Those that suit it, the default first."""
    voters: ClassVar[str | None] = None
    """The service whose votes decide for it, where they are not its own."""
    designs: ClassVar[tuple[Strategy, ...]] = ()
    """Those that can be checked and predicted, and that nothing here builds."""
    needs: ClassVar[tuple[Needs, ...]] = ()
    failover: ClassVar[Failover | None] = None
    """What the loss of a member costs while enough live; None: nothing that a client sees."""
    endpoints: ClassVar[tuple[Endpoint, ...]] = ()
    administers: ClassVar[bool] = True
    """Its account at Keystone is an administrator's, for it asks other services of its own accord. Else the account
    only finds out whose a token is."""
    by_default: ClassVar[bool] = True
    """Runs in every cloud that has hosts of its roles; else only where the spec names it under `services`."""
    resource_patch: ClassVar[bool] = False
    """It only saves CPU or memory, and runs only with `Profile.resource_patches`."""
    at_most: ClassVar[int | None] = None
    """At most so many hosts of its roles run it, in as many racks as can be. None: all of them."""
    proxy: ClassVar[Proxy | None] = None
    """How a host's own proxy leads to its members, under a strategy whose reach is `proxy`."""
    mesh: ClassVar[Mesh | None] = None
    """How its members reach each other, where they have no TLS of their own."""
    pulse: ClassVar[Pulse | None] = None
    """Of a main daemon that is killed when it hangs: one that keeps nothing, and is back within a second or two."""
    ports: ClassVar[tuple[Port, ...]] = ()
    """Where it listens, what follows from `endpoints`, `proxy` and `mesh` aside. Others are closed."""
    options: ClassVar[type[Options]] = Options
    packages: ClassVar[tuple[str, ...]]
    """Debian packages."""
    masked: ClassVar[tuple[str, ...]] = ()
    """Units that those packages bring and that must never start by themselves."""
    moved: ClassVar[tuple[str, ...]] = ()
    """Units that run on one host at a time under a strategy that Pacemaker supervises."""
    log_units: ClassVar[tuple[str, ...]] = ()
    """Units whose journal is this service's log, its main daemon first. `@*` stands for every instance."""
    jobs: ClassVar[tuple[str, ...]] = ()
    """Those of them that are no daemons: a timer starts them, and they end by themselves."""
    helpers: ClassVar[tuple[str, ...]] = ()
    """Daemons of `log_units` without which a member still serves all that predictions count on. A drill of one says
    nothing of the member's loss."""
    leaves: ClassVar[tuple[str, ...] | None] = None
    """Units that end on a controller which takes itself out of service (`outlier.py`). None: all of `log_units` that
    are daemons, servers of APIs aside."""
    leaves_first: ClassVar[bool] = False
    """They end at once, and those of other services seconds later: every request waits until its clients have moved."""
    primary: ClassVar[str] = ""
    """Target of a drill that means the member which does for all what only one does (`fournines.drills.targets`)."""

    def placed(self, hosts: tuple[Host, ...]) -> tuple[Host, ...]:
        """Of all hosts those that may run it, in their order; none: the cloud does without it."""
        return tuple(host for host in hosts if host.roles & {*self.roles})

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        """Debian packages that it needs only for what this cloud's file asks for."""
        return ()

    @abstractmethod
    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        """What must be so on one of its hosts, packages and masks aside."""

    def health(self, cloud: Cloud, host: Host) -> Check | None:
        """Holds when the member on that host serves: a real round trip where one is possible."""
        return None

    def spared(self, cloud: Cloud, host: Host) -> Spared | None:
        """Whether the others can do without the member on that host, where their own health does not say it."""
        return None

    def facts(self, cloud: Cloud, host: Host) -> Command | None:
        """A program whose standard output is one JSON object of facts about the member on that host, for
        `nines status` and for audits. Each service documents its keys."""
        return None

    def trial(self, cloud: Cloud, host: Host) -> Trial | None:
        """What its member on that host must not accept without a majority of the others."""
        return None

    def spread(self, cloud: Cloud) -> Spread:
        """What its members may lose at a time."""
        if self.voters is not None:
            return catalogue()[self.voters].spread(cloud)
        placement = cloud.services[self.name]
        members = len(placement.hosts)
        votes = members + (placement.tie_breaker is not None)
        spare = {"any": members - 1, "majority": (votes - 1) // 2, "all-but-one": 1, "elsewhere": 0}
        return Spread("host", max(0, min(spare[placement.strategy.alive], members - 1)))

    def parts(self, cloud: Cloud, host: Host) -> Iterable[str]:
        """Names of the disks there without each of which its member is not whole."""
        return ()

    def quorum(self, said: Said) -> tuple[int, str] | None:
        """From the facts of its members (none of one that said nothing): how many serve together, and that in words.
        None: it lives by no majority."""
        return None

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        """What `nines status` says of it in words, from the facts of all services."""
        return ()

    def complaints(self, cloud: Cloud) -> Iterable[Complaint]:
        """What is wrong with a cloud whose every part is right; told before anything else."""
        return ()

    def capacity(self, cloud: Cloud, endpoint: str) -> int | None:
        """How many requests one member serves at a time at that endpoint; None: not known to be bounded. The load
        balancer gives it no more, so that its checks are answered however busy it is."""
        return None

    def processes(self, cloud: Cloud) -> Iterable[tuple[int, int | None]]:
        """(processes, threads of each) of every OpenStack daemon of one member; None for green threads. Database
        connections and memory are estimated from them."""
        return ()

    def units(self, cloud: Cloud) -> tuple[str, ...]:
        """Those of `log_units` that this cloud has."""
        return self.log_units

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        """That one of its endpoints, where it depends on the cloud how requests are to be spread."""
        return endpoint

    def fault_class(self, unit: str) -> Letter:
        """What the loss of that one daemon is, in the budget table."""
        return "A"

    def fenced(self, cloud: Cloud) -> Iterable[Host]:
        """Hosts that Pacemaker must be able to switch off for it."""
        return ()

    def certificates(self, cloud: Cloud, host: Host) -> Iterable[Certificate]:
        """What its member on that host shows to clients and peers."""
        return ()

    def steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """What is done once for the whole cloud, in order."""
        return ()

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """What is done once all else is, for it may take days."""
        return ()

    def obstacles(self, cloud: Cloud, vault: Vault) -> Iterable[Obstacle]:
        """What a running cloud could not take of its changed file, such as guests on a host that left it."""
        return ()

    def without(self, lost: Collection[str]) -> Command | None:
        """What its members are told, one after another, when they shall not wait any more for those on other hosts,
        which are off. Idempotent."""
        return None

    def rolling_order(self, placement: Placement) -> tuple[Host, ...]:
        """The order in which a rolling change walks its hosts."""
        return placement.hosts


@cache
def catalogue() -> Mapping[str, Service]:
    """Every service of this folder by name, sorted. Raises TypeError when two modules claim one name."""
    return instances(sys.modules[__name__], Service)


@cache
def daemons() -> Mapping[str, tuple[Service, str]]:
    """Name of a service, or of a daemon of one without `.service` and `@*` -> the service, and the daemon's unit. A
    service's own name stands for its main daemon."""
    found = catalogue().values()
    every = [(service, unit) for service in found for unit in service.log_units if unit not in service.jobs]
    main = {service.name: (service, service.log_units[0]) for service in found if service.log_units}
    return {unit.removesuffix(".service").removesuffix("@*"): (service, unit) for service, unit in every} | main
