"""Disks: the right one, large enough, and nobody else's; made empty only when that was said."""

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

from fournines.deploy.agent.disks import do_disk, see_disk
from fournines.deploy.agent.machine import Machine, Refusal
from fournines.deploy.agent.units import see_unit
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


def test_an_empty_disk_is_fit(disk: Path, tmp_path: Path) -> None:
    assert see_disk(Machine(str(tmp_path)), wanted(disk, tmp_path)) == []


def test_its_own_is_left_alone_even_when_wiping_is_allowed(disk: Path, tmp_path: Path) -> None:
    write(disk, OURS.encode() + b"and its data")
    machine, want = Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True)
    assert see_disk(machine, want) == []
    do_disk(machine, want)
    assert disk.open("rb").read(200).startswith(OURS.encode() + b"and its data")


def test_one_that_is_not_there(tmp_path: Path) -> None:
    assert see_disk(Machine(str(tmp_path)), wanted(tmp_path / "none", tmp_path)) == [
        ("refuse", "there is no such device")
    ]


def test_one_that_died_since_its_daemon_was_given_it(disk: Path, tmp_path: Path) -> None:
    """The rest of the cloud goes on: its daemon is left alone, and tells."""
    machine, want = Machine(str(tmp_path)), wanted(disk, tmp_path)
    osd = Unit(name="osd.service", disks=(want["path"],)).as_data()
    (tmp_path / "osd.json").write_text('{"block": "/disk"}')
    assert see_unit(machine, osd, {"UnitFileState": "enabled"}, {}, {}) == [("start", "")]
    disk.unlink()
    assert see_disk(machine, want) == []
    assert see_unit(machine, osd, {"UnitFileState": "enabled"}, {}, {}) == []
    (tmp_path / "osd.json").write_text('{"block": "/disk1"}')
    assert see_disk(machine, want) == [("refuse", "there is no such device")], "a mistake in the spec"


def test_a_folder_is_no_disk(tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir()
    assert see_disk(Machine(str(tmp_path)), wanted(tmp_path / "folder", tmp_path)) == [("refuse", "it is not a disk")]


def test_a_small_one(disk: Path, tmp_path: Path) -> None:
    with disk.open("r+b") as file:
        file.truncate(3 * GIB)
    assert see_disk(Machine(str(tmp_path)), wanted(disk, tmp_path)) == [("refuse", "it has 3.0 GiB, and must have 4")]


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
    return "data of a kind unknown here"


def make_another_osd(disk: Path) -> str:
    write(disk, OURS.replace("1\n", "2\n").encode())
    return "ceph_bluestore"


@pytest.mark.parametrize("make", [make_file_system, make_partitions, make_anything, make_another_osd])
def test_somebodys_data_are_refused_and_taken_when_told(disk: Path, tmp_path: Path, make: Any) -> None:
    held = make(disk)
    machine = Machine(str(tmp_path))
    ((action, why),) = see_disk(machine, wanted(disk, tmp_path))
    assert action == "refuse"
    assert f"it holds somebody's data ({held}" in why
    assert "--wipe /disk" in why
    allowed = wanted(disk, tmp_path, wipe=True)
    ((action, diff),) = see_disk(machine, allowed)
    assert (action, diff.startswith(f"- {held}")) == ("wipe", True)
    do_disk(machine, allowed)
    assert see_disk(machine, wanted(disk, tmp_path)) == []


def test_a_disk_that_a_running_osd_has_is_never_made_empty(disk: Path, tmp_path: Path) -> None:
    make_another_osd(disk)
    machine, want = Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True)
    with disk.open("r+b") as osd:
        # As Ceph's KernelDevice does.
        fcntl.fcntl(osd, fcntl.F_OFD_SETLK, struct.pack("hhqqi", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
        ((action, why),) = see_disk(machine, want)
        assert action == "refuse"
        assert "it holds ceph_bluestore and is in use" in why
        with pytest.raises(Refusal, match="in use"):
            do_disk(machine, want)
        ((_, unasked),) = see_disk(machine, wanted(disk, tmp_path))
        assert "in use" in unasked, "--wipe is advised"
    assert disk.open("rb").read(22) == OURS.encode()[:22]
    do_disk(machine, want)
    assert see_disk(machine, want) == []


_HOLDER = """
import fcntl, sys
disk = open(sys.argv[1], "r+b")
fcntl.lockf(disk, fcntl.LOCK_EX)
print("locked", flush=True)
sys.stdin.read()
"""


def test_the_program_that_has_a_disk_is_told(disk: Path, tmp_path: Path) -> None:
    make_another_osd(disk)
    argv = [sys.executable, "-c", _HOLDER, str(disk)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout
        holder.stdout.readline()
        ((_, why),) = see_disk(Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True))
        assert f"pid {holder.pid}, has {disk} open" in why
        holder.communicate()


def test_a_disk_whose_partition_is_mounted(disk: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The system's, named by mistake."""
    make_partitions(disk)
    (tmp_path / "sys/class/block/disk/disk1").mkdir(parents=True)
    (tmp_path / "sys/class/block/disk/disk1/partition").write_text("1\n")
    (tmp_path / "proc/self").mkdir(parents=True)
    (tmp_path / "proc/self/mounts").write_text(f"proc /proc proc rw 0 0\n{disk}1 / ext4 rw 0 0\n")
    really = os.open

    def as_of_a_device(path: str, flags: int, *more: Any, **named: Any) -> int:
        if path == str(disk) and flags & os.O_EXCL:
            raise OSError(errno.EBUSY, os.strerror(errno.EBUSY), path)
        return really(path, flags, *more, **named)

    monkeypatch.setattr(os, "open", as_of_a_device)
    ((action, why),) = see_disk(Machine(str(tmp_path)), wanted(disk, tmp_path, wipe=True))
    assert action == "refuse"
    assert why.startswith(f"it holds dos and is in use ({disk}1 is mounted at /): not even --wipe takes it")
