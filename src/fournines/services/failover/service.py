"""What the database and the broker share: each is a cluster, one server that fails over with a disk, or external."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import ClassVar

from fournines.model.cloud import Cloud, Needs, Strategy
from fournines.model.managed import Managed
from fournines.model.ports import Port, Serving
from fournines.model.profile import Profile
from fournines.model.protocols import FailsOver, PerCell, Validated
from fournines.services.failover import drbd, group
from fournines.services.failover.disk import FailoverDisk
from fournines.services.protocols import Drainable, Monitored, Networked, PacemakerManaged, Provisioned, Supervised


class Stateful(PerCell, FailsOver, Validated, Provisioned, Networked, Supervised, Monitored, Drainable):
    per_cell = True

    def lacks(self, strategy: Strategy, options: Mapping[str, object], profile: Profile) -> Iterable[str]:
        yield from super().lacks(strategy, options, profile)
        keys = ("address", "device") if profile.operator_hosts else ("address",)
        yield from (key for key in keys if strategy.disk and not options[key])

    def needs_for(self, strategy: Strategy, options: Mapping[str, object]) -> Iterable[Needs]:
        return (Needs("pacemaker", "majority"),) if strategy.disk else self.needs


class DiskFailover(Stateful, PacemakerManaged):
    daemon: ClassVar[str]
    """The unit that Pacemaker runs, without `.service`."""
    scheme: ClassVar[str]
    """The clients' protocol, for the deep monitor."""
    client_port: ClassVar[Port]

    @property
    def disk(self) -> FailoverDisk:
        return FailoverDisk.of(self.placement)

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return ("e2fsprogs", *(drbd.PACKAGES if self.disk.replicated else ()))

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        return (self.client_port, *([drbd.port(self.disk)] if self.disk.replicated else []))

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        return [Serving(self.daemon, server=f"{self.scheme}://{self.disk.address}:{self.client_port.number}")]

    def managed(self, cloud: Cloud) -> Iterable[Managed]:
        return group.managed(cloud, self.disk, self.daemon)
