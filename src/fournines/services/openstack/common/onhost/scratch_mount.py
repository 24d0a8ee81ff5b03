"""Gives a scratch folder a file system of its own, so that customers cannot fill the system disk.

    scratch_mount.py FOLDER OWNER BACKING GIGABYTES DEFAULT OPTION

BACKING     `tmpfs`, or a file to loop-mount
GIGABYTES   the size that OPTION of the cloud file sets; 0: DEFAULT for a tmpfs, and at most that for a file

Runs as root while the folder's daemon is stopped. If it fails, the daemon cannot write to the folder. A link or another
file system at FOLDER is the operator's, and stays.
"""

import os
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

_GIB = 1 << 30
_RESERVE = 10 * _GIB
"""RabbitMQ blocks publishers when less is free than its `disk_free_limit`, which is up to 8 GiB."""
_OPTIONS = "nosuid,nodev,noexec"
STAMP = ".fournines-gigabytes"


class Size(NamedTuple):
    gigabytes: float
    default: int
    option: str

    def on_disk(self, free: int) -> int:
        """Bytes to take from a disk with that many free. Exits if too little would remain."""
        if not self.gigabytes:
            return min(self.default * _GIB, max(free - _RESERVE, min(free, _GIB)) // 4)
        if self.gigabytes * _GIB > free / 2:
            sys.exit(f"{self.option}: {self.gigabytes:g} is over half of the {free / _GIB:.1f} GiB free")
        return int(self.gigabytes * _GIB)


def provide(folder: Path, owner: str, backing: str, size: Size) -> None:
    gigabytes = size.gigabytes
    if folder.is_symlink() or (folder.is_mount() and not (folder / STAMP).exists()):
        return
    if folder.is_mount() and not _has_size(folder, gigabytes):
        _run("umount", folder)
    earlier = folder.with_suffix(".earlier")
    if not folder.is_mount():
        if folder.is_dir() and any(folder.iterdir()):
            folder.rename(earlier)
        folder.mkdir(exist_ok=True)
        os.chown(folder, 0, 0)
        folder.chmod(0o755)
        if backing == "tmpfs":
            options = f"{_OPTIONS},mode=0750,size={int((gigabytes or size.default) * _GIB)}"
            _run("mount", "-t", "tmpfs", "-o", options, f"{owner}-{folder.name}", folder)
        else:
            _mount_file(folder, Path(backing), size)
        if not _has_size(folder, gigabytes):
            (folder / STAMP).write_text(f"{gigabytes:g}")
    if earlier.is_dir() and not earlier.is_symlink():
        _adopt(earlier, folder)
    folder.chmod(0o750)
    shutil.chown(folder, owner, owner)


def _has_size(folder: Path, gigabytes: float) -> bool:
    return (folder / STAMP).is_file() and (folder / STAMP).read_text() == f"{gigabytes:g}"


def _mount_file(folder: Path, file: Path, size: Size) -> None:
    """Its content survives a reboot. A file of another size, or a damaged one, is replaced."""
    mount = ("mount", "-t", "ext4", "-o", f"loop,{_OPTIONS}", file, folder)
    if file.exists() and subprocess.run(mount, check=False).returncode == 0:
        if _has_size(folder, size.gigabytes):
            return
        _run("umount", folder)
    with suppress(FileNotFoundError):
        # The loop device lets go of the file a moment later, and its space must count as free now.
        os.truncate(file, 0)
        file.unlink()
    length = size.on_disk(shutil.disk_usage(file.parent).free)
    file.touch(0o600)
    try:
        # Reserved in full, so that the disk's free space does not depend on customers.
        _run("fallocate", "--length", str(length), file)
        _run("mkfs.ext4", "-q", "-m0", "-E", "nodiscard", file)
        _run(*mount)
    except subprocess.CalledProcessError:
        file.unlink()
        raise


def _adopt(earlier: Path, folder: Path) -> None:
    """Moves what an earlier release left on the system disk, the newest first, as far as it fits."""
    for file in sorted(earlier.iterdir(), key=lambda each: -each.lstat().st_mtime):
        if file.lstat().st_size < shutil.disk_usage(folder).free:
            _run("mv", file, folder)
    shutil.rmtree(earlier)


def _run(*argv: "str | Path") -> None:
    subprocess.run(argv, check=True)


if __name__ == "__main__":
    provide(Path(sys.argv[1]), sys.argv[2], sys.argv[3], Size(float(sys.argv[4]), int(sys.argv[5]), sys.argv[6]))
