"""A lab's shared disks. Each is one sparse file, and each host has its own loop device on it.

Hosts therefore have separate caches, as on a SAN, and mounting a disk twice corrupts it.

    lab/luns/SERVICE.img       the disk
    lab/luns/HOST/SERVICE      a hard link to it, by which the host's loop device is found again
    lab/luns/HOST/dev/SERVICE  that device's node
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import stat
import struct
import subprocess
from collections.abc import Iterable
from pathlib import Path

from fournines.errors import NinesError
from fournines.model.disks import LAB_LUN_GIGABYTES, LAB_LUNS, lab_lun
from fournines.polling import wait_until

_SHUTDOWN = 0x8004587D
"""EXT4_IOC_SHUTDOWN."""
_NO_LOG_FLUSH = 2


def attach(folder: Path, host: str, services: Iterable[str]) -> str:
    """Give the host a loop device on each disk, which is created if missing. Returns FOLDER:PATH_IN_THE_HOST.

    The whole folder is bound, because Pacemaker's Filesystem agent unmounts a device node that is a mount point.
    """
    nodes = folder / host / "dev"
    nodes.mkdir(parents=True, exist_ok=True)
    for service in services:
        (nodes / service).unlink(missing_ok=True)
        os.mknod(nodes / service, stat.S_IFBLK | 0o600, os.stat(_loop_device(folder, host, service)).st_rdev)
    return f"{nodes}:{LAB_LUNS}"


def _loop_device(folder: Path, host: str, service: str) -> str:
    disk, link = folder / f"{service}.img", folder / host / service
    with open(disk, "ab") as file:
        file.truncate(LAB_LUN_GIGABYTES << 30)
    with contextlib.suppress(FileExistsError):
        link.hardlink_to(disk)
    done = subprocess.run(["losetup", "--find", "--show", link], capture_output=True, text=True, check=False)
    if done.returncode:
        message = f"cannot create a loop device for the disk of {service}: {done.stderr.strip()}"
        raise NinesError(message, "a lab with `disk: shared` needs loop devices: modprobe loop", code="LAB-UNSUPPORTED")
    return done.stdout.strip()


def drop_unwritten(leader: int, services: Iterable[str]) -> None:
    """Shut down the host's file systems on shared disks without a flush. Killing it would unmount them cleanly."""
    root = f"/proc/{leader}/root"
    for service in services:
        # The host may be shutting down by itself.
        with contextlib.suppress(OSError):
            number = os.stat(root + lab_lun(service)).st_rdev
            mounts = (line.split() for line in Path(f"/proc/{leader}/mountinfo").read_text().splitlines())
            for path in (each[4] for each in mounts if each[2] == f"{os.major(number)}:{os.minor(number)}"):
                descriptor = os.open(root + path, os.O_RDONLY | os.O_DIRECTORY)
                try:
                    # Never another file system: after an unmount the path is on this machine's own.
                    if os.fstat(descriptor).st_dev == number:
                        fcntl.ioctl(descriptor, _SHUTDOWN, struct.pack("I", _NO_LOG_FLUSH))
                finally:
                    os.close(descriptor)


def attached(folder: Path) -> list[str]:
    """The loop devices on files in this folder."""
    found: list[str] = []
    for path in Path("/sys/block").glob("loop*/loop/backing_file"):
        with contextlib.suppress(OSError):
            if path.read_text().startswith(f"{folder.resolve()}/"):
                found.append(f"/dev/{path.parts[3]}")
    return sorted(found)


def release(folder: Path, bound: float = 10) -> None:
    """Detach those devices. The kernel unmounts a dead host's file systems a moment after its last process ends."""
    if devices := attached(folder):
        subprocess.run(["losetup", "--detach", *devices], capture_output=True, check=False)
    wait_until(lambda: not attached(folder), bound, 0.01)
