"""Keeps a backup from filling a controller's disk: one broker below its `disk_free_limit` blocks all publishers."""

import os
import shutil
from pathlib import Path

HOME = Path(f"{os.environ.get('NINES_ROOT', '')}/var/lib/fournines")
TEMPORARY = Path("/var/tmp")  # noqa: S108
_PROTECTED = (HOME, Path("/var/lib/mysql"), Path("/var/lib/rabbitmq"))


class NoSpaceError(OSError):
    pass


def require_space(folder: Path, size: int, reserve: int) -> None:
    """Raises NoSpaceError unless `size` bytes fit, with `reserve` to spare if the servers share that file system."""
    if not any(each.exists() and each.stat().st_dev == folder.stat().st_dev for each in _PROTECTED):
        reserve = 0
    if (free := shutil.disk_usage(folder).free) < size + reserve:
        raise NoSpaceError(
            f"not enough disk space in {folder}: {free >> 20} MiB are free, but {size >> 20} more must be written and "
            f"{reserve >> 20} are reserved for RabbitMQ and MariaDB. Free up space, lower services.backup.keep, or "
            "store the archives elsewhere"
        )
