"""`fill_disk.py FOLDER...` fills the file system of the first folder that exists, and keeps it full until killed.

The file is unnamed, so the space is freed however the program ends, even by a power loss. Notifies systemd when the
file system is full.
"""

from __future__ import annotations

import errno
import os
import socket
import sys
import time

_LARGEST, _SMALLEST = 1 << 30, 4096


def fill(file: int, size: int) -> int:
    """Grow the open file from `size` until no space is left, and return its new size."""
    step = _LARGEST
    while step >= _SMALLEST:
        try:
            os.posix_fallocate(file, size, step)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            step //= 2
        else:
            size += step
    return size


def main(folder: str) -> None:
    file = os.open(folder, os.O_TMPFILE | os.O_RDWR, 0o600)
    size = fill(file, 0)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
    while True:
        time.sleep(0.2)
        size = fill(file, size)


if __name__ == "__main__":
    main(next(filter(os.path.isdir, sys.argv[1:])))
