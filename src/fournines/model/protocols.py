"""The optional protocols that resolving a cloud file needs. The others are in `fournines.services.protocols`."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from copy import copy
from dataclasses import dataclass
from typing import ClassVar, Literal, NamedTuple, Self

from fournines.model.cells import name_in
from fournines.model.cloud import Cloud, Endpoint, Failover, Host, Needs, Strategy
from fournines.model.overrides import Objection
from fournines.model.profile import Profile
from fournines.model.service import Capability
from fournines.model.steps import PreflightCheck
from fournines.state import Vault


class ConfigError(NamedTuple):
    """A service's objection to a resolved cloud, with the key path in the cloud file that it concerns."""

    loc: tuple[str, ...]
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Upgrade:
    """How an OpenStack project goes to a later release; see `ops/upgrade/`. The commands are for the shell of the
    service's Unix user. Its schema migration is that of its `database`."""

    packages: tuple[str, ...]
    """Prefixes of the names of the project's own packages, whichever service installs them."""
    major: int | None = None
    """Its major version in 2025.1, if each release adds one."""
    order: int = 100
    """Lower than that of the projects that call it. Deployment order is not enough: it ignores soft dependencies."""
    check: str | None = None
    """The upgrade check. Exit status 1 is only a warning."""
    expand: str | None = None
    """The part of the schema migration that the previous release tolerates. The rest then follows the last host."""
    together: tuple[str, ...] = ()
    """RPC servers that reject messages of a later release. Old ones stop before the first new API starts."""
    online: str | None = None
    """The online data migrations, which must be complete before and after."""


class Scheduled(Capability):
    """Runs only in some clouds, or not on every host of its roles."""

    by_default: ClassVar[bool] = True
    """Runs in every cloud that has hosts of its roles. Otherwise only if the cloud file lists it under `services`."""
    declined_by: ClassVar[str | None] = None
    """A finding's code. On real hosts the service runs as if it were listed, unless the cloud file accepts that."""
    on_demand: ClassVar[bool] = False
    """Runs only if another service needs it, or the cloud file lists it."""
    resource_patch: ClassVar[bool] = False
    """The service only saves CPU or memory, and runs only with `Profile.resource_patches`."""
    shared: ClassVar[bool] = False
    """Only the identity region runs it. In a dependent region it is external if a service needs it, else absent."""
    at_most: ClassVar[int | None] = None
    """The maximum number of members, spread over as many racks as possible. None: every host of its roles."""
    beside: ClassVar[str | None] = None
    """Another service whose option `role` also moves this one to the hosts of that role."""
    arbitrates: ClassVar[str | None] = None
    """Another service. This one runs on its `tie_breaker` host, and nowhere else."""
    terminates_tls: ClassVar[bool] = False
    """Runs only with `internal.tls`, on the hosts of the services with endpoints. Those then need it."""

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


class PerCell(Capability):
    """Each Nova cell has a placement of its own."""

    per_cell: ClassVar[bool] = False
    """Also placed on the controllers of each of the cloud's `cells`, as NAME.CELL; see `fournines.model.cells`."""

    def cell_endpoints(self, cell: str, number: int) -> tuple[Endpoint, ...]:
        """The endpoints of a `per_cell` service in the cell with that name and id."""
        return ()

    def in_cell(self, cell: str) -> Self:
        """Its definition for that cell. The drill target `primary` exists only in the first."""
        own = copy(self)
        vars(own).update(name=name_in(self.name, cell), roles=("cell",), primary="")
        return own


class FailsOver(Capability):
    """Has a failover time, or strategies with requirements of their own."""

    failover: ClassVar[Failover | None] = None
    """The interruption when a member fails and enough others survive. None: clients see none."""
    designs: ClassVar[tuple[Strategy, ...]] = ()
    """Further strategies that can be checked and predicted, but not deployed."""
    external_options: ClassVar[tuple[str, ...]] = ()
    """The options without which `strategy: external` can be predicted, but not deployed."""

    def lacks(self, strategy: Strategy, options: Mapping[str, object], profile: Profile) -> Iterable[str]:
        """The unset options without which this strategy can be predicted, but not deployed."""
        return (key for key in self.external_options if strategy.supervisor == "elsewhere" and not options[key])

    def needs_for(self, strategy: Strategy, options: Mapping[str, object]) -> Iterable[Needs]:
        """The dependencies with this strategy and these options."""
        return self.needs


class LoadBalanced(Capability):
    """Has APIs behind HAProxy."""

    endpoints: ClassVar[tuple[Endpoint, ...]] = ()
    """The APIs that HAProxy serves on the VIP."""
    administers: ClassVar[bool] = True
    """Its Keystone account is an administrator, because it calls other services on its own behalf. Otherwise the
    account can only validate tokens."""
    keystone_roles: ClassVar[tuple[str, ...]] = ()
    """Further roles of that account. A service that is `part_of` another has an account of its own only with these."""

    def capacity(self, cloud: Cloud, endpoint: str) -> int | None:
        """Concurrent requests that one member can serve at that endpoint; None: no known limit. HAProxy stays below
        it, so that a busy member still answers health checks."""
        return None

    def balanced(self, cloud: Cloud, endpoint: Endpoint) -> Endpoint:
        """That endpoint, with its load balancing adjusted to this cloud."""
        return endpoint


class Validated(Capability):
    """Can refuse a cloud file, or a change to a running cloud."""

    def validate(self, cloud: Cloud) -> Iterable[ConfigError]:
        """Errors in a cloud file that is valid key by key but not as a whole. Reported before any other work."""
        return ()

    def warnings(self, cloud: Cloud) -> Iterable[str]:
        """For `plan` and `apply`: risks that the hosts' gathered hardware shows."""
        return ()

    def preflight_checks(self, cloud: Cloud, vault: Vault) -> Iterable[PreflightCheck]:
        """Preflight checks for changes that are unsafe on a running cloud, such as removing a host that has guests."""
        return ()


class Configurable(Capability):
    """Takes keys besides its `options`. Services subclass `Overridable`, which implements this."""

    per_host: ClassVar[tuple[str, ...]] = ()
    """The `options` that a host may set for itself. Read them with `Placement.options_on`."""
    config_format: ClassVar[Literal["oslo", "ceph", "django"] | None] = None
    """The format of its configuration, if the operator may set any option with `config`; see `overrides/`."""

    def objections(self, cloud: Cloud) -> Iterable[Objection]:
        """Errors in its `config` and `policy`."""
        return ()


class Upgradable(Capability):
    """Takes part in `nines upgrade`."""

    upgrade: ClassVar[Upgrade | None] = None
    """The release upgrade of the project whose database this service has."""
