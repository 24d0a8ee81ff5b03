"""Refuses an image that would fill a controller's system disk. Without Ceph, Glance stores images there until none of
the disk is left for the database and the broker."""

import errno
import os
import shutil
from collections.abc import Iterator
from importlib import import_module
from typing import Any

FOLDER = "/var/lib/glance/images"
_SYSTEM_DISK = "/var/lib"


def keep_free(reserve: int) -> None:
    """`reserve`: bytes. Glance deletes the partial file, and answers 413."""
    driver: Any = import_module("glance_store._drivers.filesystem")
    original = driver.Store.add

    def while_there_is_room(data: Any) -> "Iterator[bytes]":
        for chunk in driver.utils.chunkreadable(data, driver.Store.WRITE_CHUNKSIZE):
            if shutil.disk_usage(FOLDER).free - len(chunk) < reserve:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            yield chunk

    def add(store: Any, image_id: str, image_file: Any, *arguments: Any, **keywords: Any) -> Any:
        if getattr(store, "datadir", None) == FOLDER and os.stat(FOLDER).st_dev == os.stat(_SYSTEM_DISK).st_dev:
            image_file = while_there_is_room(image_file)
        return original(store, image_id, image_file, *arguments, **keywords)

    driver.Store.add = add
