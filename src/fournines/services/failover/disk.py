"""One service's failover disk in a cloud: its device, mount point and address."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud, Host, Placement
from fournines.model.disks import lab_lun

_NUMBERS = {"galera": 1, "rabbitmq": 2}


@dataclass(frozen=True, slots=True)
class FailoverDisk:
    service: str
    hosts: tuple[Host, ...]
    address: str
    backing: str
    """The LUN, or the disk under DRBD."""
    replicated: bool

    @classmethod
    def of(cls, placement: Placement) -> FailoverDisk:
        options = placement.options
        backing = str(options["device"] or lab_lun(placement.name))
        return cls(placement.name, placement.hosts, str(options["address"]), backing, options["disk"] == "drbd")

    @property
    def number(self) -> int:
        """Distinguishes DRBD's devices and ports, and never changes."""
        return _NUMBERS[self.service]

    @property
    def device(self) -> str:
        """The device with the file system."""
        return f"/dev/drbd{self.number}" if self.replicated else self.backing

    @property
    def mount_point(self) -> str:
        return f"/srv/fournines/{self.service}"

    @property
    def data(self) -> str:
        """The daemon's folder."""
        return f"{self.mount_point}/data"

    @property
    def log_unit(self) -> str:
        return f"{self.service}-mount-log.service"

    @property
    def log(self) -> str:
        """See `onhost/mount_log.py`."""
        return f"/var/lib/fournines/{self.service}-mounts.json"


def disk_of(cloud: Cloud, service: str) -> FailoverDisk | None:
    """None unless the service is deployed with one."""
    placement = cloud.services.get(service)
    return FailoverDisk.of(placement) if placement and placement.strategy.disk and placement.built else None


def disks_of(cloud: Cloud) -> tuple[FailoverDisk, ...]:
    return tuple(disk for name in sorted(cloud.services) if (disk := disk_of(cloud, name)))
