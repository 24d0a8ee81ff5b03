"""The disks of a resolved cloud's storage hosts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from fournines.model.spec import Disk as DiskSpec

LAB_DISK_GIGABYTES = 8
LAB_DISKS = "/srv/disks"
"""Folder of a lab host's disks. They are files, because a lab must work without loop devices."""
LAB_LUNS = "/dev/lun"
LAB_LUN_GIGABYTES = 4


def lab_lun(service: str) -> str:
    """Where a lab's controllers see the shared disk of a service."""
    return f"{LAB_LUNS}/{service}"


@dataclass(frozen=True, slots=True)
class Disk:
    """One disk of a storage host."""

    name: str
    """Unique on the host; identifies the OSD for the life of the disk."""
    path: str
    """Block device on the host; in a lab, a file."""
    serial: str | None
    """The drive's serial number; in a lab, HOST-NAME."""
    db: str | None
    """A faster device on the host, for metadata and journal."""
    bytes: int | None = None
    """In a lab: size of the file at `path`."""
    db_bytes: int | None = None
    """In a lab: size of the file at `db`."""
    wipe: bool = False
    """The operator has allowed, by serial number, that existing data on the disk is destroyed."""
    wipe_db: bool = False
    """Likewise for `db`, but allowed by host and path, because the drive may hold other OSDs' journals too."""
    size: int | None = None
    """Size in bytes, if the cloud file gives one."""
    device_class: str | None = None
    """None: Ceph detects hdd or ssd."""
    db_slots: int | None = None
    """The number of shares of `db`; None: one for each disk that names it."""
    encrypted: bool = False


def resolve_disks(host: str, disks: Mapping[str, DiskSpec], *, lab: bool) -> tuple[Disk, ...]:
    """A host's disks, sorted by name."""
    return tuple(_lab_disk(host, name, disks[name]) if lab else _real_disk(name, disks[name]) for name in sorted(disks))


def _lab_disk(host: str, name: str, disk: DiskSpec) -> Disk:
    path = f"{LAB_DISKS}/{name}"
    db = f"{path}.db" if disk.db_gigabytes else None
    size = (disk.gigabytes or LAB_DISK_GIGABYTES) << 30
    db_bytes = disk.db_gigabytes << 30 if db else None
    return Disk(name, path, f"{host}-{name}", db, size, db_bytes, size=size, device_class=disk.device_class)


def _real_disk(name: str, disk: DiskSpec) -> Disk:
    assert disk.device is not None  # noqa: S101 - guaranteed by spec/disks.py
    size = disk.gigabytes * 10**9 if disk.gigabytes else None
    return Disk(
        name,
        disk.device,
        disk.serial,
        disk.db,
        size=size,
        device_class=disk.device_class,
        db_slots=disk.db_slots,
        encrypted=disk.encrypted,
    )


def shared_db_devices(disks: Sequence[Disk]) -> Mapping[str, Sequence[Disk]]:
    """Each `db` device that serves several of a host's disks -> those disks."""
    groups = {disk.db: [other for other in disks if other.db == disk.db] for disk in disks if disk.db}
    return {path: group for path, group in groups.items() if len(group) > 1}
