"""A host's `disks` in a cloud file."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated

from pydantic import AfterValidator, Field

from fournines.model.spec.base import Model
from fournines.model.spec.document import Mapping, Node, at, entries, text, words
from fournines.model.spec.fields import (
    Path,
    SerialNumber,
)
from fournines.model.spec.problems import Problem, show

MIN_DISK_GIGABYTES = 4
"""GiB. On a smaller disk an OSD's own logs leave no room for data; at 1 GiB the OSD stalls."""
MAX_LAB_DISK_GIGABYTES = 64
MAX_DB_SLOTS = 64
_NO_WHOLE_DISK = re.compile(r"/dev/(mapper/.*|disk/by-part.*|disk/.*-part\d+|sd[a-z]+\d+|nvme\d+n\d+p\d+)")


def _device_class(name: str) -> str:
    if not re.fullmatch(r"[a-z][a-z0-9-]{0,19}", name):
        raise ValueError("must be at most 20 lower-case letters, digits and hyphens, such as nvme or hdd")
    return name


DeviceClass = Annotated[str, AfterValidator(_device_class)]


class Disk(Model):
    """A whole disk for one Ceph OSD. A disk that holds data is rejected unless `--wipe` allows erasing it."""

    device: Path | None = None
    """Real hosts only, and required there: the block device. Prefer a stable path, such as one in /dev/disk/by-id."""
    serial: SerialNumber | None = None
    """Real hosts only: the drive's serial number. A different drive at `device` is rejected."""
    db: Path | None = None
    """Real hosts only: a faster device or partition for the OSD's metadata and journal (block.db). Disks that name the
    same whole device get equal shares of it, and fail together with it."""
    db_slots: Annotated[int, Field(ge=1, le=MAX_DB_SLOTS)] | None = None
    """The number of shares into which `db` is divided when it is first used. Default: the disks that name it. State
    more to leave room for later disks."""
    device_class: DeviceClass | None = Field(default=None, alias="class")
    """The CRUSH device class, such as nvme or hdd; see `services.ceph.classes`."""
    encrypted: bool = False
    """Real hosts only: encrypt the disk and its `db` with dm-crypt. Fixed once the OSD exists."""
    gigabytes: Annotated[int, Field(ge=MIN_DISK_GIGABYTES, le=1_000_000)] | None = None
    """Disk size. On real hosts: GB, for the capacity checks of `nines check`. In a lab: GiB of the sparse file, 8 by
    default and at most 64."""
    db_gigabytes: Annotated[int, Field(ge=0, le=16)] = 0
    """Lab only: size in GiB of a separate block.db file; 0 for none."""


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Exactly the storage hosts have disks, each disk uses its provider's keys, and only `db` devices are shared."""
    for host, (key, node) in entries(at(root, "hosts")).items():
        fields = entries(node)
        roles = [word for word, _ in words(at(node, "roles"))]
        disks = entries(at(node, "disks"))
        # The models report a `disks` that is not a mapping.
        malformed = "disks" in fields and not fields["disks"].empty and not isinstance(fields["disks"].value, Mapping)
        if "storage" in roles and not disks and not malformed:
            example = "{a: {}, b: {}}" if lab else "{a: {device: /dev/disk/by-id/...}}"
            message = f"hosts.{host}: the role storage needs disks, such as `disks: {example}`"
            yield Problem(key, message, code="FILE-MISSING-KEY")
        if disks and roles and "storage" not in roles:
            message = f"hosts.{host}.disks: only hosts with the role storage have disks"
            yield Problem(fields["disks"].key, message, code="FILE-MISPLACED-KEY")
        taken: dict[str, str] = {}
        for name, (disk_key, disk) in disks.items():
            where, disk_fields = f"hosts.{host}.disks.{name}", entries(disk)
            for field in ("device", "serial", "db", "db_slots", "encrypted") if lab else ("db_gigabytes",):
                if field in disk_fields and not disk_fields[field].empty:
                    other = "on real hosts (`provider: {kind: ssh}`)" if lab else "in a lab"
                    yield Problem(disk_fields[field].key, f"{where}.{field}: only {other}", code="FILE-MISPLACED-KEY")
            if lab:
                for word, mark in words(at(disk, "gigabytes")):
                    if word.isascii() and word.isdecimal() and len(word) < 9 and int(word) > MAX_LAB_DISK_GIGABYTES:
                        message = f"{where}.gigabytes: {word} exceeds the lab limit of {MAX_LAB_DISK_GIGABYTES}"
                        yield Problem(mark, message, code="FILE-BAD-VALUE")
                continue
            if "device" not in disk_fields or disk_fields["device"].empty:
                message = f"{where}.device is required: the disk's path on {host}"
                yield Problem(disk_key, message, code="FILE-MISSING-KEY")
            for field in ("device", "db"):
                for word, mark in words(at(disk, field)):
                    if word in taken and not (field == "db" and taken[word].endswith(".db")):
                        message = f"{where}.{field}: {show(word)} is already {taken[word]}"
                        yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")
                    taken.setdefault(word, f"{where}.{field}")
        if not lab:
            yield from _db_shares({f"hosts.{host}.disks.{name}": disk for name, (_, disk) in disks.items()})


def _db_shares(disks: dict[str, Node]) -> Iterator[Problem]:
    """A `db` device that is to be divided is a whole disk, with one `db_slots` that suffices for its disks."""
    users: dict[str, list[str]] = {}
    for where, disk in disks.items():
        for path, _ in words(at(disk, "db")):
            users.setdefault(path, []).append(where)
        for _, mark in words(at(disk, "db_slots")) if not text(at(disk, "db")) else ():
            yield Problem(mark, f"{where}.db_slots: needs `db`, the device to divide", code="FILE-MISSING-KEY")
    for path, names in users.items():
        slots = [(where, word, mark) for where in names for word, mark in words(at(disks[where], "db_slots"))]
        for _, mark in words(at(disks[names[-1]], "db")):
            if (slots or len(names) > 1) and _NO_WHOLE_DISK.fullmatch(path):
                message = f"{names[-1]}.db: only a whole disk can be shared; name it, or give each disk its own `db`"
                yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")
            elif len(names) > MAX_DB_SLOTS:
                message = f"{names[-1]}.db: at most {MAX_DB_SLOTS} disks can share a device; add another"
                yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")
        for where, word, mark in slots:
            if word != slots[0][1]:
                message = f"{where}.db_slots: {slots[0][0]} divides the same device into {slots[0][1]}; state it once"
                yield Problem(mark, message, code="FILE-BAD-VALUE")
            elif re.fullmatch(r"[1-9][0-9]?", word) and int(word) < len(names):
                message = f"{where}.db_slots: {len(names)} disks name {show(path)}; write at least {len(names)}"
                yield Problem(mark, message, code="FILE-BAD-VALUE")
