"""Inspects and removes RBD images."""

import json
import re
import time

from fournines.services.recovery.onhost.recovery_access import Access

TRASH_DAYS = 7


def is_headless(access: Access, user: str, image: str) -> bool:
    """Whether a listed RBD image does not open. librbd lists an image before it writes the header, and removes the
    header first, so a client that dies in between leaves a name without data. Only `rbd rm` works on it."""
    try:
        access.rbd(user, "info", "--format=json", image)
    except RuntimeError as error:
        if re.search(r"error opening image \S+: \(2\) ", str(error)):
            return True
        raise
    return False


def remove(access: Access, user: str, image: str) -> None:
    """Fails while a client has the image open. Ceph forgets a dead one after 30 s."""
    access.rbd(user, "rm", "--no-progress", image)


def trash(access: Access, user: str, image: str, *, keep_snapshots: bool = True) -> None:
    """Raises RuntimeError while a client has the image open. `rbd trash purge` skips an image with snapshots."""
    if json.loads(access.rbd(user, "status", "--format=json", image))["watchers"]:
        raise RuntimeError("a client has it open")
    if not keep_snapshots:
        for snapshot in json.loads(access.rbd(user, "snap", "ls", "--format=json", image)):
            if snapshot["protected"] == "true":
                access.rbd(user, "snap", "unprotect", f"{image}@{snapshot['name']}")
        access.rbd(user, "snap", "purge", "--no-progress", image)
    expiry = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(time.time() + TRASH_DAYS * 86400))
    access.rbd(user, "trash", "mv", "--expires-at", expiry, image)
