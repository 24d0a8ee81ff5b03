"""Assembles a disk image from a master boot record (MBR) and partition images."""

from __future__ import annotations

import os
import struct
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from fournines.errors import NinesError

SECTOR = 512
MIB = 1 << 20
FAT16 = 0x0E
LINUX = 0x83

_CODE = 440
"""The bytes of the MBR that hold boot code."""
_USE_LBA = b"\xfe\xff\xff"
"""The CHS value that means: use the LBA fields instead."""


@dataclass(frozen=True, slots=True)
class Partition:
    """One partition. The first one of a disk is bootable."""

    kind: int
    size: int
    """In MiB."""


FIRST = 1
"""The offset of the first partition, in MiB."""


def size(partitions: Sequence[Partition]) -> int:
    """The size of the whole disk, in bytes."""
    return (FIRST + sum(one.size for one in partitions)) * MIB


def boot_record(code: bytes, signature: int, partitions: Sequence[Partition]) -> bytes:
    """The MBR, whose `code` boots the first partition. Raises NinesError if the code does not fit."""
    if len(code) > _CODE:
        raise NinesError(f"the MBR boot code has {len(code)} bytes; {_CODE} fit", code="DEMO-IMAGE-BUILD-FAILED")
    record = bytearray(struct.pack(f"<{_CODE}sIH", code, signature, 0))
    start = FIRST * MIB // SECTOR
    for number in range(4):
        if number >= len(partitions):
            record += bytes(16)
            continue
        sectors = partitions[number].size * MIB // SECTOR
        record += struct.pack("<B3sB3s", 0x00 if number else 0x80, _USE_LBA, partitions[number].kind, _USE_LBA)
        record += struct.pack("<II", start, sectors)
        start += sectors
    return bytes(record + b"\x55\xaa")


def write(path: Path, record: bytes, partitions: Sequence[tuple[Partition, Path]]) -> None:
    """Write the disk as a sparse file. Raises NinesError if a partition image has the wrong size."""
    with open(path, "wb") as disk:
        disk.write(record)
        at = FIRST * MIB
        for partition, file in partitions:
            if file.stat().st_size != partition.size * MIB:
                raise NinesError(
                    f"{file} has {file.stat().st_size} bytes; its partition has {partition.size} MiB",
                    code="DEMO-IMAGE-BUILD-FAILED",
                )
            with open(file, "rb") as content:
                while block := content.read(4096):
                    if block.strip(b"\0"):
                        disk.seek(at)
                        disk.write(block)
                    at += len(block)
        disk.truncate(at)
        disk.flush()
        os.fsync(disk.fileno())
