"""The base class of the services that can fail over with a disk."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import ClassVar

from fournines.model.cloud import Cloud, Needs, Strategy
from fournines.model.managed import Managed
from fournines.model.ports import Port, Serving
from fournines.model.profile import Profile
from fournines.services import Service
from fournines.services.failover import drbd, group
from fournines.services.failover.disk import disk_of


class DiskService(Service):
    """Adds what the strategy active-backup requires. Under another strategy every method has its default."""

    daemon: ClassVar[str]
    """The unit that Pacemaker runs, without `.service`."""
    scheme: ClassVar[str]
    """The clients' protocol, for the deep monitor."""
    client_port: ClassVar[Port]

    def lacks(self, strategy: Strategy, options: Mapping[str, object], profile: Profile) -> Iterable[str]:
        yield from super().lacks(strategy, options, profile)
        keys = ("address", "device") if profile.operator_hosts else ("address",)
        yield from (key for key in keys if strategy.disk and not options[key])

    def needs_for(self, strategy: Strategy, options: Mapping[str, object]) -> Iterable[Needs]:
        return (Needs("pacemaker", "majority"),) if strategy.disk else self.needs

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        disk = disk_of(cloud, self.name)
        return ("e2fsprogs", *(drbd.PACKAGES if disk.replicated else ())) if disk else ()

    def listens(self, cloud: Cloud) -> Iterable[Port]:
        if disk := disk_of(cloud, self.name):
            return (self.client_port, *([drbd.port(disk)] if disk.replicated else []))
        return self.ports

    def serving(self, cloud: Cloud) -> Iterable[Serving]:
        if disk := disk_of(cloud, self.name):
            return [Serving(self.daemon, server=f"{self.scheme}://{disk.address}:{self.client_port.number}")]
        return []

    def managed(self, cloud: Cloud) -> Iterable[Managed]:
        return group.managed(cloud, disk, self.daemon) if (disk := disk_of(cloud, self.name)) else ()
