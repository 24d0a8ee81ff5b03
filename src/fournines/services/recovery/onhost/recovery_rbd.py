"""Inspects and removes RBD images."""

import json
import re
import time
from typing import NamedTuple

from fournines.services.recovery.onhost.recovery_access import Access

TRASH_DAYS = 7


class Header(NamedTuple):
    size: int | None
    created: float | None


def header(access: Access, user: str, image: str) -> Header | None:
    """None if a listed RBD image does not open. librbd lists an image before it writes the header, and removes the
    header first, so a client that dies in between leaves a name without data. Only `rbd rm` works on it."""
    try:
        info = json.loads(access.rbd(user, "info", "--format=json", image))
    except RuntimeError as error:
        if re.search(r"error opening image \S+: \(2\) ", str(error)):
            return None
        raise
    # rbd prints local time, and none for an image of an early release of Ceph.
    created = info.get("create_timestamp")
    return Header(info.get("size"), time.mktime(time.strptime(created)) if created else None)


def is_headless(access: Access, user: str, image: str) -> bool:
    return header(access, user, image) is None


def snapshots(access: Access, user: str, image: str) -> dict[str, int]:
    """Name -> ID."""
    return {each["name"]: each["id"] for each in json.loads(access.rbd(user, "snap", "ls", "--format=json", image))}


def has_clones(access: Access, user: str, image: str) -> bool:
    """Of any snapshot, and also in the trash."""
    return bool(json.loads(access.rbd(user, "children", "--all", "--format=json", image)))


def remove_snapshot(access: Access, user: str, image: str, snapshot_id: int) -> None:
    """By ID, because a newer snapshot may have taken the name."""
    access.rbd(user, "snap", "rm", "--no-progress", "--snap-id", str(snapshot_id), image)


def remove(access: Access, user: str, image: str) -> None:
    """Fails while a client has the image open. Ceph forgets a dead one after 30 s."""
    access.rbd(user, "rm", "--no-progress", image)


def destroy(access: Access, user: str, image: str) -> None:
    """Removes it with its snapshots. Raises RuntimeError while a client has it open, or a snapshot has a clone."""
    _require_closed(access, user, image)
    _purge_snapshots(access, user, image)
    remove(access, user, image)


def trash(access: Access, user: str, image: str, *, keep_snapshots: bool = True) -> None:
    """Raises RuntimeError while a client has the image open. `rbd trash purge` skips an image with snapshots."""
    _require_closed(access, user, image)
    if not keep_snapshots:
        _purge_snapshots(access, user, image)
    expiry = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(time.time() + TRASH_DAYS * 86400))
    access.rbd(user, "trash", "mv", "--expires-at", expiry, image)


def _require_closed(access: Access, user: str, image: str) -> None:
    if json.loads(access.rbd(user, "status", "--format=json", image))["watchers"]:
        raise RuntimeError("a client has it open")


def _purge_snapshots(access: Access, user: str, image: str) -> None:
    for snapshot in json.loads(access.rbd(user, "snap", "ls", "--format=json", image)):
        if snapshot["protected"] == "true":
            access.rbd(user, "snap", "unprotect", f"{image}@{snapshot['name']}")
    access.rbd(user, "snap", "purge", "--no-progress", image)
