"""Identifies a disk image file, and converts it to raw: Ceph clones only raw images, and copies any other."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from fournines.errors import NinesError

_CONVERTED = {b"QFI\xfb": "qcow2", b"vhdxfile": "vhdx"}
"""Magic number -> format. Not VMDK, whose extents may name any file of this machine."""
_COMPRESSED = {b"\x1f\x8b": "gzip", b"\xfd7zXZ\0": "xz", b"BZh": "bzip2", b"\x28\xb5\x2f\xfd": "zstd", b"PK\3\4": "zip"}
_BOOT_SIGNATURE, _ISO_SIGNATURE = slice(510, 512), slice(32769, 32774)


def format_of(file: Path) -> str:
    """`raw`, `iso`, or a format that `to_raw` converts. Raises NinesError for any other file."""
    try:
        with file.open("rb") as opened:
            head = opened.read(_ISO_SIGNATURE.stop)
    except OSError as error:
        raise _unusable(f"cannot read {file}: {error.strerror}", "name a disk image on this machine") from error
    for magic, name in _CONVERTED.items():
        if head.startswith(magic):
            return name
    if head[_ISO_SIGNATURE] == b"CD001":
        return "iso"
    if head[_BOOT_SIGNATURE] == b"\x55\xaa":
        return "raw"
    for magic, name in _COMPRESSED.items():
        if head.startswith(magic):
            raise _unusable(f"{file} is compressed with {name}", "unpack it first")
    raise _unusable(
        f"{file} is not a qcow2, VHDX or ISO image, nor a raw disk with a partition table",
        "check that the download is complete; convert other formats with qemu-img convert -O raw",
    )


def to_raw(file: Path, kind: str, target: Path, progress: Callable[[int], None]) -> None:
    """Convert `file` to the sparse file `target`, reporting per cent. Raises NinesError."""
    if not shutil.which("qemu-img"):
        raise NinesError(
            f"converting {file} from {kind} to raw needs qemu-img",
            "as root: apt-get install qemu-utils",
            code="IMAGE-NEEDS-QEMU-IMG",
        )
    source = str(file.resolve())
    argv = ("qemu-img", "info", "-f", kind, "--output=json", source)
    done = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
    if done.returncode:
        raise _unusable(done.stderr.strip(), "check that the download is complete")
    info: dict[str, Any] = json.loads(done.stdout)
    # The conversion would copy that file into an image that every project can read.
    if other := info.get("backing-filename") or info.get("format-specific", {}).get("data", {}).get("data-file"):
        raise _unusable(f"{file} refers to another file, {other}", "use a self-contained image")
    argv = ("qemu-img", "convert", "-p", "-f", kind, "-O", "raw", source, str(target))
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        errors: list[str] = []
        for line in process.stdout or ():
            if found := re.search(r"\((\d+)\.\d+/100%\)", line):
                progress(int(found[1]))
            elif line.strip():
                errors.append(line.strip())
    if process.returncode:
        raise _unusable(" ".join(errors), f"check the file, and the free space in {target.parent}")


def _unusable(message: str, remedy: str) -> NinesError:
    return NinesError(message, remedy, code="IMAGE-FILE-UNUSABLE")
