"""A host's `disks` in a cloud file."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated

from pydantic import Field

from fournines.model.spec.base import Model
from fournines.model.spec.document import Mapping, at, entries, words
from fournines.model.spec.fields import (
    Path,
    SerialNumber,
)
from fournines.model.spec.problems import Problem, show

MIN_DISK_GIGABYTES = 4
"""GiB. On a smaller disk an OSD's own logs leave no room for data; at 1 GiB the OSD stalls."""
MAX_LAB_DISK_GIGABYTES = 64


class Disk(Model):
    """A whole disk for one Ceph OSD. A disk that holds data is rejected unless `--wipe` allows erasing it."""

    device: Path | None = None
    """Real hosts only, and required there: the block device. Prefer a stable path, such as one in /dev/disk/by-id."""
    serial: SerialNumber | None = None
    """Real hosts only: the drive's serial number. A different drive at `device` is rejected."""
    db: Path | None = None
    """Real hosts only: a faster device or partition for the OSD's metadata and journal (block.db)."""
    gigabytes: Annotated[int, Field(ge=MIN_DISK_GIGABYTES, le=1_000_000)] | None = None
    """Disk size. On real hosts: GB, for the capacity checks of `nines check`. In a lab: GiB of the sparse file, 8 by
    default and at most 64."""
    db_gigabytes: Annotated[int, Field(ge=0, le=16)] = 0
    """Lab only: size in GiB of a separate block.db file; 0 for none."""


def check(root: Mapping, lab: bool) -> Iterator[Problem]:
    """Exactly the storage hosts have disks, each disk uses its provider's keys, and no device is used twice."""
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
            for field in ("device", "serial", "db") if lab else ("db_gigabytes",):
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
                    if word in taken:
                        message = f"{where}.{field}: {show(word)} is already {taken[word]}"
                        yield Problem(mark, message, code="FILE-DUPLICATE-DEVICE")
                    taken.setdefault(word, f"{where}.{field}")
