"""The loop-mounted staging area of real controllers, which a lab's containers cannot have."""

import errno
import os
import shutil
import subprocess

import pytest

from fournines.services.openstack.common.onhost.scratch_mount import Size, provide

pytestmark = [pytest.mark.lab, pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")]

MIB = 1 << 20
OWNER = "daemon"


@pytest.fixture
def disk(tmp_path):
    """A system disk of 1 GiB, on which an earlier release staged a file."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "disk", tmp_path], check=True)
    (tmp_path / "staging").mkdir()
    (tmp_path / "staging/image").write_text("staged")
    yield tmp_path
    subprocess.run(["umount", "--recursive", "--lazy", tmp_path], check=True)


def start(disk, gigabytes=0):
    provide(disk / "staging", OWNER, str(disk / "file"), Size(gigabytes, 50, "services.glance.staging_gigabytes"))
    return disk / "staging"


def test_filling_it_takes_nothing_from_the_system_disk(disk):
    folder = start(disk)
    free = shutil.disk_usage(disk).free
    with pytest.raises(OSError, match=os.strerror(errno.ENOSPC)):
        (folder / "large").write_bytes(bytes(256 * MIB))
    subprocess.run(["sync", "--file-system", folder], check=True)
    assert shutil.disk_usage(disk).free >= free - MIB > 700 * MIB


def test_staged_data_survives_the_first_mount_a_restart_and_a_reboot(disk):
    for rebooted in (False, False, True):
        if rebooted:
            subprocess.run(["umount", disk / "staging"], check=True)
        folder = start(disk)
        assert (folder.is_mount(), folder.owner(), (folder / "image").read_text()) == (True, OWNER, "staged")


def test_another_size_replaces_it_and_one_too_large_leaves_nowhere_to_write(disk):
    start(disk)
    assert 350 * MIB < shutil.disk_usage(start(disk, 0.4)).total < 410 * MIB
    with pytest.raises(SystemExit, match="staging_gigabytes"):
        start(disk, 0.9)
    folder = disk / "staging"
    assert (folder.is_mount(), folder.owner(), folder.stat().st_mode & 0o022) == (False, "root", 0)


def test_a_damaged_one_is_replaced(disk):
    subprocess.run(["umount", start(disk)], check=True)
    with open(disk / "file", "r+b") as file:
        file.write(bytes(MIB))
    assert start(disk).is_mount()


def test_the_operators_own_file_system_stays(disk):
    subprocess.run(["mount", "-t", "tmpfs", "own", disk / "staging"], check=True)
    assert (list(start(disk).iterdir()), (disk / "file").exists()) == ([], False)
