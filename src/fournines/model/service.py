"""The core of every service. The optional protocols are in `fournines.services.protocols`."""

from __future__ import annotations

from abc import ABC
from collections.abc import Iterable, Mapping
from copy import copy
from functools import cached_property
from typing import Any, ClassVar, Self

from pydantic import ConfigDict

from fournines.model.cells import cell_of
from fournines.model.cloud import Cloud, Host, Needs, Placement, Role, Strategy
from fournines.model.resources import Resource
from fournines.model.spec.shorthands import ScalarLists
from fournines.model.steps import Check
from fournines.state import Vault


class Options(ScalarLists):
    """The keys that a service accepts under `services.NAME` in the cloud file, besides `strategy`."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    def sized(self, **defaults: int) -> Self:
        """A copy with these defaults for the options that the cloud file leaves unset."""
        return self.model_copy(update={name: size for name, size in defaults.items() if getattr(self, name) is None})


class Service(ABC):
    """One component of the cloud, such as Galera or Keystone. A member is its copy on one host.

    The catalogue holds a definition of each, and `bind` gives the object for one placement. Only that has `settings`,
    and only it may be given a cloud. Methods return data: they never contact a host.
    """

    name: ClassVar[str]
    """The name in the cloud file and in daemon ids: the upstream project's, such as `keystone`."""
    part_of: ClassVar[str | None] = None
    """The parent service, whose accounts this one uses."""
    roles: ClassVar[tuple[Role, ...]] = ("control",)
    """Hosts with any of these roles run the service."""
    strategies: ClassVar[tuple[Strategy, ...]]
    """The HA strategies that can be deployed, the default first."""
    options: ClassVar[type[Options]] = Options
    """The model of its keys in the cloud file."""
    needs: ClassVar[tuple[Needs, ...]] = ()
    """Dependencies. They order the deployment, and feed the design checks and the prediction."""
    packages: ClassVar[tuple[str, ...]]
    """Debian packages."""
    log_units: ClassVar[tuple[str, ...]] = ()
    """Units whose journal is the service's log, the main daemon first. `@*` matches every instance of a template."""

    placement: Placement
    settings: Any = cached_property(lambda self: self.options.model_validate(self.placement.options))
    """The cloud file's values of `options`. Annotate it with that class."""

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        """The desired state of one member, besides `packages`."""
        return ()

    def health(self, cloud: Cloud, host: Host) -> Check | None:
        """A check that passes when the member on that host is serving; a real round trip where possible."""
        return None

    @property
    def cell(self) -> str | None:
        """Its Nova cell; None in the first."""
        return cell_of(self.name)

    def implementation(self, placement: Placement) -> type[Service]:
        """The class for the placement's strategy. Further classes have no `name`, and so no entry in the catalogue."""
        return type(self)

    def bind(self, placement: Placement) -> Service:
        chosen = self.implementation(placement)
        service = copy(self) if chosen is type(self) else chosen()
        vars(service).update(name=self.name, placement=placement)
        return service


class Capability(Service):
    """The base of the optional protocols. Every member of one has a default."""

    @classmethod
    def of(cls, service: Service) -> Self:
        """The service, or the defaults for it if it lacks the protocol."""
        if isinstance(service, cls):
            return service
        default = cls()
        vars(default).update({key: getattr(service, key) for key in _DECLARED if hasattr(service, key)})
        return default


_DECLARED = [key for key in Service.__annotations__ if key != "settings"]
Catalogue = Mapping[str, Service]
