"""Removes the off-site backup's snapshots from a disk that Nova deletes.

RBD refuses to remove an image that has snapshots. Nova 31.0 then only logs it: a deleted guest's disk would stay, and a
rebuilt guest would get its old disk back.
"""

import contextlib
from importlib import import_module
from typing import Any

PREFIX = "backup.offsite.snap."
"""Cinder itself removes snapshots with such names from a volume that it deletes."""


def remove_backup_snapshots() -> None:
    """Applies the patch."""
    utils: Any = import_module("nova.storage.rbd_utils")

    def remove(proxy: Any, ioctx: Any, name: str) -> None:
        try:
            proxy._rbd.remove(ioctx, name)
        except utils.rbd.ImageHasSnapshots:
            # Nova 33 can run without eventlet.
            in_thread = utils.tpool.Proxy if hasattr(utils, "tpool") else utils.utils.tpool_wrap
            in_thread(purge)(utils.rbd, ioctx, name)
            proxy._rbd.remove(ioctx, name)

    utils.RbdProxy.remove = remove


def purge(rbd: Any, ioctx: Any, name: str) -> None:
    with rbd.Image(ioctx, name) as image:
        for snapshot in [each["name"] for each in image.list_snaps() if each["name"].startswith(PREFIX)]:
            with contextlib.suppress(rbd.ImageNotFound):
                image.remove_snap(snapshot)
