"""Gives Glance's staging folder a file system of its own, so that imports cannot fill the system disk.

    glance_staging_mount.py FOLDER OWNER tmpfs|FILE GIGABYTES     FILE is loop-mounted; 0 gigabytes: the default size

Runs as root while glance-api is stopped. If it fails, Glance cannot write to the folder. A link or another file system
at FOLDER is the operator's, and stays.
"""

import os
import shutil
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

_GIB = 1 << 30
_MAX_DEFAULT = 50 * _GIB
_RESERVE = 10 * _GIB
"""RabbitMQ blocks publishers when less is free than its `disk_free_limit`, which is up to 8 GiB."""
_OPTIONS = "nosuid,nodev,noexec"
_STAMP = ".fournines-gigabytes"


def size(gigabytes: float, free: int) -> int:
    """Bytes to take from a disk with that many free. Exits if too little would remain."""
    if not gigabytes:
        return min(_MAX_DEFAULT, max(free - _RESERVE, min(free, _GIB)) // 4)
    if gigabytes * _GIB > free / 2:
        sys.exit(f"services.glance.staging_gigabytes: {gigabytes:g} is over half of the {free / _GIB:.1f} GiB free")
    return int(gigabytes * _GIB)


def provide(folder: Path, owner: str, backing: str, gigabytes: float) -> None:
    if folder.is_symlink() or (folder.is_mount() and not (folder / _STAMP).exists()):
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
            options = f"{_OPTIONS},mode=0750,size={int((gigabytes or 1) * _GIB)}"
            _run("mount", "-t", "tmpfs", "-o", options, "glance-staging", folder)
        else:
            _mount_file(folder, Path(backing), gigabytes)
        if not _has_size(folder, gigabytes):
            (folder / _STAMP).write_text(f"{gigabytes:g}")
    if earlier.is_dir() and not earlier.is_symlink():
        _adopt(earlier, folder)
    folder.chmod(0o750)
    shutil.chown(folder, owner, owner)


def _has_size(folder: Path, gigabytes: float) -> bool:
    return (folder / _STAMP).is_file() and (folder / _STAMP).read_text() == f"{gigabytes:g}"


def _mount_file(folder: Path, file: Path, gigabytes: float) -> None:
    """Staged data survives a reboot. A file of another size, or a damaged one, is replaced."""
    mount = ("mount", "-t", "ext4", "-o", f"loop,{_OPTIONS}", file, folder)
    if file.exists() and subprocess.run(mount, check=False).returncode == 0:
        if _has_size(folder, gigabytes):
            return
        _run("umount", folder)
    with suppress(FileNotFoundError):
        # The loop device lets go of the file a moment later, and its space must count as free now.
        os.truncate(file, 0)
        file.unlink()
    length = size(gigabytes, shutil.disk_usage(file.parent).free)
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
    """Moves what an earlier release staged on the system disk, the newest first, as far as it fits."""
    for file in sorted(earlier.iterdir(), key=lambda each: -each.lstat().st_mtime):
        if file.lstat().st_size < shutil.disk_usage(folder).free:
            _run("mv", file, folder)
    shutil.rmtree(earlier)


def _run(*argv: "str | Path") -> None:
    subprocess.run(argv, check=True)


if __name__ == "__main__":
    provide(Path(sys.argv[1]), sys.argv[2], sys.argv[3], float(sys.argv[4]))
