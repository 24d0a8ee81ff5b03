"""Divides a block.db device among OSDs. Each share is a GPT partition whose GUID is its OSD's UUID.

The table on the device is the only record. All shares have the size of the first ones, and none is ever moved or
resized. The device starts with a signature, in the unused boot code of the protective MBR, that marks it as ours.

A plan is {signature, slots, stated: whether the cloud file gives `slots`, osds: their UUIDs}.
"""

import contextlib
import fcntl
import glob
import json
import os
import stat
import subprocess
import sys
from collections.abc import Generator
from typing import Any, NamedTuple

from fournines.commands import output_of

SIGNATURE = "fournines block.db shares\n"
MIB = 1 << 20
_TYPE = "30CD0809-C2B2-499C-8879-2D6B78529876"
"""The GPT partition type "Ceph block DB"."""
_SFDISK = ("sfdisk", "--quiet", "--no-reread", "--no-tell-kernel", "--lock=no", "--wipe=never")
"""The kernel cannot reread a table while a partition is in use, so `partx` tells it of single partitions."""


class Share(NamedTuple):
    number: int
    start: int
    size: int
    """Both in bytes."""


def head(device: str, length: int = MIB) -> bytes:
    with open(device, "rb") as disk:
        return disk.read(length)


def divided(device: str) -> bool:
    return head(device, len(SIGNATURE)) == SIGNATURE.encode()


def device_size(device: str) -> int:
    with open(device, "rb") as disk:
        return disk.seek(0, os.SEEK_END)


def shares(device: str) -> "dict[str, Share]":
    """OSD UUID -> its share. Exits if there is a table that cannot be read."""
    if not head(device)[len(SIGNATURE) + 256 :].strip(b"\0"):
        return {}
    table = json.loads(output_of("sfdisk", "--json", device))["partitiontable"]
    if table["label"] != "gpt":
        sys.exit(f"the partition table of {device} is damaged: not touched")
    sector = table["sectorsize"]
    return {
        each["uuid"].lower(): Share(_number(each["node"]), each["start"] * sector, each["size"] * sector)
        for each in table.get("partitions", ())
    }


def free_shares(size: int, taken: "list[Share]", slots: int) -> "list[Share]":
    """The unused shares of a device of that size. `slots` matters only while none is taken."""
    usable = size // MIB * MIB - 2 * MIB
    each = min((share.size for share in taken), default=usable // slots // MIB * MIB)
    every = (Share(index + 1, MIB + index * each, each) for index in range(min(128, usable // each)))
    return [
        new
        for new in every
        if not any(
            old.number == new.number or (old.start < new.start + each and new.start < old.start + old.size)
            for old in taken
        )
    ]


def allocate(device: str, plan: "dict[str, Any]") -> None:
    """Give a share to each OSD of the plan that has none, as far as there is room. Exits if the device is not ours.

    All at once, because udev removes and recreates idle partitions after every change of the table.
    """
    with _locked(device):
        first = head(device)
        if not first.strip(b"\0"):
            write_at(device, 0, plan["signature"].encode())
        elif not first.startswith(plan["signature"].encode()):
            sys.exit(f"{device} holds other data than this host's block.db shares: not touched")
        taken = shares(device)
        free = free_shares(device_size(device), list(taken.values()), plan["slots"])
        for uuid, share in zip([each for each in plan["osds"] if each not in taken], free, strict=False):
            # A former owner's label would make the share look foreign.
            write_at(device, share.start, bytes(MIB))
            line = f"start={share.start >> 10}KiB, size={share.size >> 10}KiB, type={_TYPE}, uuid={uuid}\n"
            if not shares(device):
                output_of(*_SFDISK, device, stdin="label: gpt\n")
            output_of(*_SFDISK, "--wipe-partitions=never", "-N", str(share.number), device, stdin=line)


def node(device: str, uuid: str) -> "str | None":
    """The device node of the OSD's share; None if it has none."""
    with contextlib.suppress(FileNotFoundError):
        subprocess.run(["udevadm", "settle", "--timeout=10"], check=False)
    with _locked(device):
        if (share := shares(device).get(uuid)) is None:
            return None
        if not _kernel_node(device, share):
            output_of("partx", "--update", "--nr", str(share.number), device)
        return _kernel_node(device, share) or sys.exit(f"the kernel does not show partition {share.number} of {device}")


def release(device: str, uuid: str) -> None:
    """Free the OSD's share, and leave the device blank after the last one. Exits if the share is in use."""
    with _locked(device):
        taken = shares(device) if divided(device) else {}
        if (share := taken.pop(uuid, None)) is None:
            return
        if _kernel_node(device, share):
            output_of("partx", "--delete", "--nr", str(share.number), device)
        write_at(device, share.start, bytes(MIB))
        if taken:
            output_of(*_SFDISK, "--delete", device, str(share.number))
        else:
            write_at(device, device_size(device) - MIB, bytes(MIB))
            write_at(device, 0, bytes(MIB))


def can_be_divided(device: str) -> bool:
    """Whether it is a whole disk, and not a partition, a logical volume or a file."""
    if not stat.S_ISBLK(os.stat(device).st_mode):
        return False
    return not any(os.path.exists(f"{_sysfs(device)}/{name}") for name in ("partition", "dm"))


def _kernel_node(device: str, share: Share) -> "str | None":
    """The partition that the kernel has at exactly that place."""
    for path in glob.glob(f"{_sysfs(device)}/*/partition"):
        folder = os.path.dirname(path)
        start, size = (int(head(f"{folder}/{name}")) * 512 for name in ("start", "size"))
        if (start, size) == (share.start, share.size):
            return f"/dev/{os.path.basename(folder)}"
    return None


def _sysfs(device: str) -> str:
    number = os.stat(device).st_rdev
    return f"/sys/dev/block/{os.major(number)}:{os.minor(number)}"


def _number(partition: str) -> int:
    return int(partition[len(partition.rstrip("0123456789")) :])


@contextlib.contextmanager
def _locked(device: str) -> Generator[None, None, None]:
    """Excludes the host's other OSDs, and udev."""
    with open(device, "rb") as disk:
        fcntl.flock(disk, fcntl.LOCK_EX)
        yield


def write_at(device: str, offset: int, data: bytes) -> None:
    with open(device, "r+b") as disk:
        disk.seek(offset)
        disk.write(data)
        disk.flush()
        os.fsync(disk.fileno())
