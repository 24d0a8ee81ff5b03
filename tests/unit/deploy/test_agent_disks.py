"""A disk must be the right one, large enough and free of foreign data. It is wiped only on request."""

from __future__ import annotations

import errno
import fcntl
import os
import struct
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from fournines.deploy.agent.disks import apply_disk, diff_disk
from fournines.deploy.agent.machine import Machine, Refusal
from fournines.deploy.agent.units import diff_unit
from fournines.model.resources import Disk, Unit

OURS = "bluestore block device\n00000000-0000-0000-0000-000000000001\n"
GIB = 1 << 30


@pytest.fixture
def disk(tmp_path: Path) -> Path:
    path = tmp_path / "disk"
    with path.open("wb") as file:
        file.truncate(4 * GIB)
    return path


def wanted(path: Path, root: Path, **more: Any) -> dict[str, Any]:
    name = f"/{path.relative_to(root)}"
    return Disk(path=name, minimum=4 * GIB, serial=None, ours=OURS, called=name, had="/osd.json", **more).as_data()


def write(path: Path, data: bytes, at: int = 0) -> None:
    with path.open("r+b") as file:
        file.seek(at)
        file.write(data)


def test_an_empty_disk_is_accepted(disk: Path, tmp_path: Path) -> None:
    assert diff_disk(Machine(str(tmp_path)), wanted(disk, tmp_path)) == []


def test_the_daemons_own_data_is_never_wiped(disk: Path, tmp_path: Path) -> None:
    write(disk, OURS.encode() + b"and its data")
    machine, want = Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True)
    assert diff_disk(machine, want) == []
    apply_disk(machine, want)
    assert disk.open("rb").read(200).startswith(OURS.encode() + b"and its data")


def test_a_missing_disk_is_refused(tmp_path: Path) -> None:
    assert diff_disk(Machine(str(tmp_path)), wanted(tmp_path / "none", tmp_path)) == [
        ("refuse", "no such device", "DEVICE-UNSUITABLE")
    ]


def test_a_disk_that_died_in_service_is_not_refused(disk: Path, tmp_path: Path) -> None:
    """A dead disk must not block the apply: its daemon is left alone, and its health check reports it."""
    machine, want = Machine(str(tmp_path)), wanted(disk, tmp_path)
    osd = Unit(name="osd.service", disks=(want["path"],)).as_data()
    (tmp_path / "osd.json").write_text('{"block": "/disk"}')
    assert diff_unit(machine, osd, {"UnitFileState": "enabled"}, {}, {}) == [("start", "")]
    disk.unlink()
    assert diff_disk(machine, want) == []
    assert diff_unit(machine, osd, {"UnitFileState": "enabled"}, {}, {}) == []
    (tmp_path / "osd.json").write_text('{"block": "/disk1"}')
    assert diff_disk(machine, want) == [("refuse", "no such device", "DEVICE-UNSUITABLE")], (
        "a mistake in the cloud file"
    )


def test_a_directory_is_refused(tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir()
    ((action, why, code),) = diff_disk(Machine(str(tmp_path)), wanted(tmp_path / "folder", tmp_path))
    assert (action, code) == ("refuse", "DEVICE-UNSUITABLE")
    assert "block device" in why


def test_a_small_disk_is_refused(disk: Path, tmp_path: Path) -> None:
    with disk.open("r+b") as file:
        file.truncate(3 * GIB)
    ((action, why, code),) = diff_disk(Machine(str(tmp_path)), wanted(disk, tmp_path))
    assert (action, code) == ("refuse", "DEVICE-UNSUITABLE")
    assert "3.0 GiB" in why
    assert "4 GiB" in why


def make_file_system(disk: Path) -> str:
    subprocess.run(["mke2fs", "-q", "-F", "-t", "ext4", "-L", "payroll", str(disk)], check=True)
    return "ext4 payroll"


def make_partitions(disk: Path) -> str:
    mbr = bytearray(512)
    mbr[446:462] = bytes([0, 0, 2, 0, 0x83, 0, 0, 0]) + (2048).to_bytes(4, "little") + (4096).to_bytes(4, "little")
    mbr[510:512] = b"\x55\xaa"
    write(disk, bytes(mbr))
    return "dos"


def make_anything(disk: Path) -> str:
    write(disk, b"a database without a file system", 8192)
    return "unrecognized data"


def make_another_osd(disk: Path) -> str:
    write(disk, OURS.replace("1\n", "2\n").encode())
    return "ceph_bluestore"


@pytest.mark.parametrize("make", [make_file_system, make_partitions, make_anything, make_another_osd])
@pytest.mark.needs("mke2fs")
def test_foreign_data_is_refused_and_wiped_on_request(disk: Path, tmp_path: Path, make: Any) -> None:
    held = make(disk)
    machine = Machine(str(tmp_path))
    ((action, why, code),) = diff_disk(machine, wanted(disk, tmp_path))
    assert (action, code) == ("refuse", "DEVICE-NOT-EMPTY")
    assert f"({held}" in why
    assert "--wipe /disk" in why
    allowed = wanted(disk, tmp_path, wipe=True)
    ((action, diff),) = diff_disk(machine, allowed)
    assert (action, diff.startswith(f"- {held}")) == ("wipe", True)
    apply_disk(machine, allowed)
    assert diff_disk(machine, wanted(disk, tmp_path)) == []


def test_the_disk_of_a_running_osd_is_never_wiped(disk: Path, tmp_path: Path) -> None:
    make_another_osd(disk)
    machine, want = Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True)
    with disk.open("r+b") as osd:
        # As Ceph's KernelDevice does.
        fcntl.fcntl(osd, fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
        ((action, why, code),) = diff_disk(machine, want)
        assert (action, code) == ("refuse", "DEVICE-IN-USE")
        assert "ceph_bluestore" in why
        with pytest.raises(Refusal) as caught:
            apply_disk(machine, want)
        assert caught.value.code == "DEVICE-IN-USE"
        ((_, _, code),) = diff_disk(machine, wanted(disk, tmp_path))
        assert code == "DEVICE-IN-USE", "--wipe must not be suggested"
    assert disk.open("rb").read(22) == OURS.encode()[:22]
    apply_disk(machine, want)
    assert diff_disk(machine, want) == []


_HOLDER = """
import fcntl, sys
disk = open(sys.argv[1], "r+b")
fcntl.lockf(disk, fcntl.LOCK_EX)
print("locked", flush=True)
sys.stdin.read()
"""


def test_the_process_that_holds_a_disk_is_named(disk: Path, tmp_path: Path) -> None:
    make_another_osd(disk)
    argv = [sys.executable, "-c", _HOLDER, str(disk)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout
        holder.stdout.readline()
        ((_, why, _),) = diff_disk(Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True))
        assert f"pid {holder.pid}, has {disk} open" in why
        holder.communicate()


def test_a_disk_whose_partition_is_mounted(disk: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The system disk, named by mistake."""
    make_partitions(disk)
    (tmp_path / "sys/class/block/disk/disk1").mkdir(parents=True)
    (tmp_path / "sys/class/block/disk/disk1/partition").write_text("1\n")
    (tmp_path / "proc/self").mkdir(parents=True)
    (tmp_path / "proc/self/mounts").write_text(f"proc /proc proc rw 0 0\n{disk}1 / ext4 rw 0 0\n")
    real_open = os.open

    def open_as_device(path: str, flags: int, *more: Any, **named: Any) -> int:
        if path == str(disk) and flags & os.O_EXCL:
            raise OSError(errno.EBUSY, os.strerror(errno.EBUSY), path)
        return real_open(path, flags, *more, **named)

    monkeypatch.setattr(os, "open", open_as_device)
    ((action, why, code),) = diff_disk(Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True))
    assert (action, code) == ("refuse", "DEVICE-IN-USE")
    assert " dos " in why
    assert f"({disk}1 is mounted at /)" in why


@pytest.mark.parametrize("wipe", [False, True])
def test_a_change_of_encryption_never_wipes_an_osd(disk: Path, tmp_path: Path, wipe: bool) -> None:
    machine, luks = Machine(str(tmp_path)), "LUKS\nlabel\n"
    plain = wanted(disk, tmp_path, wipe=wipe, other_encryption=(luks,))
    encrypted = plain | {"ours": luks, "other_encryption": [OURS]}
    header = b"LUKS\xba\xbe\0\2".ljust(24, b"\1") + b"label".ljust(48, b"\0")
    for first, same, other in ((OURS.encode(), plain, encrypted), (header, encrypted, plain)):
        write(disk, first)
        assert diff_disk(machine, same) == []
        with pytest.raises(Refusal, match="cannot change"):
            apply_disk(machine, other)
