"""Whole disks that a daemon owns: checks that each exists, is the right one, and holds no foreign data.

`look` reports a problem as the action `refuse`, before any host is changed.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import glob
import os
import stat
from collections.abc import Generator
from typing import IO

from fournines.deploy.agent import programs
from fournines.deploy.agent.machine import Data, Differences, Machine, Refusal

_HEAD = 1 << 20
_WIPE_BYTES = 16 << 20
"""Bytes that a wipe zeroes at each end of a disk: labels, partition tables and their backups."""


def diff_disk(machine: Machine, wanted: Data) -> Differences:
    try:
        held = data_to_wipe(machine, wanted)
    except Refusal as refusal:
        return [("refuse", str(refusal), refusal.code)]
    return [("wipe", f"- {held}\n")] if held else []


def data_to_wipe(machine: Machine, wanted: Data) -> str:
    """Describe the data that a wipe would destroy; empty if the disk is blank or holds its daemon's own data.

    Raises Refusal if the disk is unsuitable or in use, or holds data and wiping was not allowed.
    """
    path = machine.at(wanted["path"])
    if dead(path) and f'"{wanted["path"]}"'.encode() in (machine.read(wanted["had"]) or b""):
        # The disk died in service. Its daemon's health check reports that, and it must not block the apply.
        return ""
    try:
        kind = os.stat(path).st_mode
        if not (stat.S_ISBLK(kind) or stat.S_ISREG(kind)):
            raise Refusal("not a block device or a regular file", code="DEVICE-UNSUITABLE")
        with open(path, "rb") as disk:
            size = disk.seek(0, os.SEEK_END)
            disk.seek(0)
            head = disk.read(_HEAD)
    except OSError as error:
        missing = isinstance(error, FileNotFoundError)
        problem = "no such device" if missing else f"cannot read the disk: {error.strerror}"
        raise Refusal(problem, code="DEVICE-UNSUITABLE") from None
    if size < wanted["minimum"]:
        raise Refusal(
            f"disk too small: {size / 2**30:.1f} GiB, needs {wanted['minimum'] / 2**30:g} GiB", code="DEVICE-UNSUITABLE"
        )
    if wanted["serial"] and stat.S_ISBLK(kind):
        serial = machine.check_output("lsblk", "--nodeps", "--noheadings", "--output", "SERIAL", path).strip()
        if serial != wanted["serial"]:
            raise Refusal(f"serial number is {serial or 'empty'}, not {wanted['serial']}", code="DEVICE-UNSUITABLE")
    if head.startswith(b"LUKS\xba\xbe\0\2"):
        head = b"LUKS\n" + head[24:72].rstrip(b"\0") + b"\n"
    if any(head.startswith(each.encode()) for each in wanted["other_encryption"]):
        raise Refusal(
            "`encrypted` cannot change on an existing OSD. Apply without the disk, then add it under a new name",
            code="DEVICE-IN-USE",
        )
    ours = [wanted["ours"]] if isinstance(wanted["ours"], str) else wanted["ours"]
    if any(head.startswith(each.encode()) for each in ours):
        return ""
    found = signature(path) or ("unrecognized data" if head.strip(b"\0") else "")
    if not found:
        return ""
    with open_exclusive(machine, path, found):
        if wanted["wipe"]:
            return found
    raise Refusal(f"disk is not empty ({found}); to erase it: --wipe {wanted['called']}", code="DEVICE-NOT-EMPTY")


def dead(path: str) -> bool:
    """Whether the disk is missing, unreadable or of size zero."""
    try:
        with open(path, "rb") as disk:
            return not disk.read(1)
    except OSError:
        return True


@contextlib.contextmanager
def open_exclusive(machine: Machine, path: str, found: str) -> Generator[IO[bytes], None, None]:
    """Open the disk exclusively for writing. Raises Refusal if the disk or one of its partitions is in use."""
    try:
        # With O_EXCL the kernel refuses a device if it, or a partition, is mounted or part of another device.
        with open(os.open(path, os.O_RDWR | os.O_EXCL | os.O_CLOEXEC), "r+b") as disk:
            # OSDs and VMs lock the disks that they have open, including file-backed ones.
            fcntl.lockf(disk, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield disk
    except OSError as error:
        if error.errno not in (errno.EBUSY, errno.EAGAIN, errno.EACCES):
            raise Refusal(
                f"disk holds {found} and is not writable: {error.strerror}", code="DEVICE-UNSUITABLE"
            ) from None
        user = used_by(machine, path) or "see lsblk or /proc/swaps"
        raise Refusal(
            f"disk holds {found} and is in use ({user}), so --wipe is refused too. Release it first; to remove an "
            "OSD, apply a cloud file without its disk",
            code="DEVICE-IN-USE",
        ) from None


def signature(path: str) -> str:
    """The file system or partition table that libblkid detects."""
    result = programs.execute(["blkid", "--probe", "--output", "export", path], timeout=20)
    known = dict(line.split("=", 1) for line in result.out.splitlines() if "=" in line)
    words = [known[key] for key in ("TYPE", "PTTYPE", "LABEL") if key in known]
    return " ".join(words) or ("several signatures" if result.exit == 8 else "")


def used_by(machine: Machine, path: str) -> str:
    """Describe the mount, stacked device or process that uses the path or a partition; empty if none does."""
    real = os.path.realpath(path)
    block = machine.at(f"/sys/class/block/{os.path.basename(real)}")
    parts = [name for name in _names(block) if os.path.exists(f"{block}/{name}/partition")]
    nodes = {real, *(f"{os.path.dirname(real)}/{part}" for part in parts)}
    for line in (machine.read("/proc/self/mounts") or b"").decode(errors="replace").splitlines():
        if (source := os.path.realpath(line.split()[0])) in nodes:
            return f"{source} is mounted at {line.split()[1]}"
    for each in (block, *(f"{block}/{part}" for part in parts)):
        if held := _names(f"{each}/holders"):
            return f"{os.path.basename(each)} is part of {held[0]}"
    for link in glob.iglob("/proc/[0-9]*/fd/*"):
        # A process may exit during the scan.
        with contextlib.suppress(OSError):
            if (opened := os.readlink(link)) in nodes and (pid := link.split("/")[2]) != str(os.getpid()):
                with open(f"/proc/{pid}/comm", encoding="utf-8") as name:
                    return f"{name.read().strip()}, pid {pid}, has {opened} open"
    return ""


def _names(folder: str) -> list[str]:
    try:
        return sorted(os.listdir(folder))
    except (FileNotFoundError, NotADirectoryError):
        return []


def apply_disk(machine: Machine, wanted: Data) -> None:
    """Wipe the disk if it still holds data that may be erased."""
    if not (found := data_to_wipe(machine, wanted)):
        return
    with open_exclusive(machine, machine.at(wanted["path"]), found) as disk:
        size = disk.seek(0, os.SEEK_END)
        for start in (0, max(0, size - _WIPE_BYTES)):
            disk.seek(start)
            disk.write(bytes(min(_WIPE_BYTES, size - start)))
        disk.flush()
        os.fsync(disk.fileno())
