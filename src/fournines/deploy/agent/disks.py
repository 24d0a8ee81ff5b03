"""Disks that a daemon is given whole: are they there, are they the right ones, and is nothing on them but its own?

What is wrong is told with the look, as the action `refuse`, before anything is touched on any host.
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
from fournines.deploy.agent.machine import Data, Machine, Pairs, Refusal

_HEAD = 1 << 20
_ENDS = 16 << 20
"""What is made empty at both ends: labels, partition tables and their copies."""


def see_disk(machine: Machine, wanted: Data) -> Pairs:
    try:
        held = holds(machine, wanted)
    except Refusal as refusal:
        return [("refuse", str(refusal))]
    return [("wipe", f"- {held}\n")] if held else []


def holds(machine: Machine, wanted: Data) -> str:
    """What is on it that may be lost; empty: nothing, or its daemon's own. Raises Refusal when it is not fit."""
    path = machine.at(wanted["path"])
    if dead(path) and f'"{wanted["path"]}"'.encode() in (machine.read(wanted["had"]) or b""):
        # No mistake in the spec: its daemon's health tells of it, and the rest of the cloud goes on.
        return ""
    try:
        kind = os.stat(path).st_mode
        if not (stat.S_ISBLK(kind) or stat.S_ISREG(kind)):
            raise Refusal("it is not a disk")
        with open(path, "rb") as disk:
            size = disk.seek(0, os.SEEK_END)
            disk.seek(0)
            head = disk.read(_HEAD)
    except OSError as error:
        missing = isinstance(error, FileNotFoundError)
        raise Refusal("there is no such device" if missing else f"it cannot be read: {error.strerror}") from None
    if size < wanted["minimum"]:
        raise Refusal(f"it has {size / 2**30:.1f} GiB, and must have {wanted['minimum'] / 2**30:g}")
    if wanted["serial"] and stat.S_ISBLK(kind):
        serial = machine.tool("lsblk", "--nodeps", "--noheadings", "--output", "SERIAL", path).strip()
        if serial != wanted["serial"]:
            raise Refusal(f"it is the disk {serial or 'without a serial number'}, not {wanted['serial']}")
    if head.startswith(wanted["ours"].encode()):
        return ""
    found = signature(path) or ("data of a kind unknown here" if head.strip(b"\0") else "")
    if not found:
        return ""
    with alone(machine, path, found):
        if wanted["wipe"]:
            return found
    raise Refusal(f"it holds somebody's data ({found}); if that may be lost: --wipe {wanted['called']}")


def dead(path: str) -> bool:
    """Whether there is nothing to read."""
    try:
        with open(path, "rb") as disk:
            return not disk.read(1)
    except OSError:
        return True


@contextlib.contextmanager
def alone(machine: Machine, path: str, found: str) -> Generator[IO[bytes], None, None]:
    """The disk, to be written to, with nobody else at it. Raises Refusal when it is in use, as a whole or in part."""
    try:
        # So opened, the kernel refuses a device that it has mounted or made another one of, or a partition of which.
        with open(os.open(path, os.O_RDWR | os.O_EXCL | os.O_CLOEXEC), "r+b") as disk:
            # OSDs and virtual machines lock what they have open, files too.
            fcntl.lockf(disk, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield disk
    except OSError as error:
        if error.errno not in (errno.EBUSY, errno.EAGAIN, errno.EACCES):
            raise Refusal(f"it holds {found} and cannot be written to: {error.strerror}") from None
        user = used_by(machine, path) or "by whom, lsblk or /proc/swaps may tell"
        raise Refusal(
            f"it holds {found} and is in use ({user}): not even --wipe takes it. End that first; an OSD ends by an "
            "apply of a cloud file without its disk"
        ) from None


def signature(path: str) -> str:
    """What libblkid knows it to be."""
    ran = programs.execute(["blkid", "--probe", "--output", "export", path], timeout=20)
    known = dict(line.split("=", 1) for line in ran.out.splitlines() if "=" in line)
    words = [known[key] for key in ("TYPE", "PTTYPE", "LABEL") if key in known]
    return " ".join(words) or ("several signatures" if ran.exit == 8 else "")


def used_by(machine: Machine, path: str) -> str:
    """Who has it or a partition of it: a mount, a device that is made of it, a program. Empty: none of them."""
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
        # Programs end meanwhile.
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


def do_disk(machine: Machine, wanted: Data) -> None:
    """Make it empty, if it still holds what may be lost."""
    if not (found := holds(machine, wanted)):
        return
    with alone(machine, machine.at(wanted["path"]), found) as disk:
        size = disk.seek(0, os.SEEK_END)
        for start in (0, max(0, size - _ENDS)):
            disk.seek(start)
            disk.write(bytes(min(_ENDS, size - start)))
        disk.flush()
        os.fsync(disk.fileno())
