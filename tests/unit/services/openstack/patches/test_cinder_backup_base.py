"""Deleting a volume backup leaves the backup of a snapshot intact."""

import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from fournines.services.openstack.patches.onhost.cinder_backup_base import explain_second_backup, protect_base_image
from fournines.services.openstack.patches.startup import startup_source

BASE = "volume-v.backup.base"


class ImageExistsError(Exception):
    pass


class InvalidBackupError(Exception):
    def __init__(self, reason):
        super().__init__(reason)


def backup(name, status="deleting", snapshot=None, volume="v", container="backups"):
    return SimpleNamespace(id=name, status=status, snapshot_id=snapshot, volume_id=volume, container=container)


def patched_driver(images, *backups):
    """`images`: RBD image -> the backups that have an RBD snapshot in it."""

    class CephBackupDriver:
        """Names and removes images as Cinder 26 does."""

        context = SimpleNamespace(elevated=lambda read_deleted: f"admin, read_deleted={read_deleted}")
        rbd = SimpleNamespace(ImageExists=ImageExistsError)
        _ceph_backup_pool = "backups"

        def _full_backup(self, backup):
            name = BASE if backup.snapshot_id else f"volume-v.backup.{backup.id}"
            if name in images:
                raise ImageExistsError
            images[name] = set()

        def _delete_backup_snapshot(self, client, base_name, backup_id):
            deleted = backup_id if backup_id in images[base_name] else None
            images[base_name].discard(backup_id)
            return deleted, len(images[base_name])

        def delete_backup(self, backup):
            name = f"volume-v.backup.{backup.id}"
            if name not in images:
                name = BASE
            _, remaining = self._delete_backup_snapshot(None, name, backup.id)
            if not remaining:
                del images[name]

    def get_all(context, filters):
        assert context == "admin, read_deleted=no"
        return [each for each in backups if each.volume_id == filters["volume_id"]]

    module = SimpleNamespace(
        CephBackupDriver=CephBackupDriver,
        LOG=Mock(),
        exception=SimpleNamespace(InvalidBackup=InvalidBackupError),
        objects=SimpleNamespace(BackupList=SimpleNamespace(get_all=get_all)),
    )
    protect_base_image(module)
    explain_second_backup(module)
    return CephBackupDriver()


@pytest.mark.parametrize("status", ["creating", "available", "restoring"])
@pytest.mark.parametrize(
    "deleted",
    [
        pytest.param(backup("b", snapshot="t"), id="a failed second backup of a snapshot"),
        pytest.param(backup("b", snapshot="t", container=None), id="one that failed before it had a pool"),
        pytest.param(backup("b"), id="a backup of the volume without an image"),
        pytest.param(backup("b", "creating"), id="the cleanup of a failed incremental backup"),
    ],
)
def test_the_image_of_a_live_backup_is_kept(deleted, status):
    images = {BASE: set()}
    patched_driver(images, backup("a", status, "s"), deleted).delete_backup(deleted)
    assert BASE in images


def test_a_backup_of_the_volume_keeps_an_image_that_the_database_does_not_know():
    images = {BASE: set()}
    deleted = backup("b")
    patched_driver(images, deleted).delete_backup(deleted)
    assert BASE in images


def test_a_backup_whose_row_is_gone_keeps_the_image():
    images = {BASE: set()}
    patched_driver(images).delete_backup(backup("b", snapshot="t"))
    assert BASE in images


@pytest.mark.parametrize("status", ["creating", "deleting"])
@pytest.mark.parametrize(
    "other",
    [
        backup("b", "error", "t"),
        backup("b", "deleting", "t"),
        backup("b", "available"),
        backup("b", "available", "t", volume="w"),
        backup("b", "available", "t", container="elsewhere"),
    ],
)
def test_the_backup_of_a_snapshot_removes_its_own_image(other, status):
    images = {BASE: set()}
    deleted = backup("a", status, "s")
    patched_driver(images, deleted, other).delete_backup(deleted)
    assert images == {}


def test_a_backup_of_the_volume_removes_its_own_image():
    images = {BASE: set(), "volume-v.backup.b": {"b"}}
    deleted = backup("b")
    patched_driver(images, backup("a", "available", "s"), deleted).delete_backup(deleted)
    assert images == {BASE: set()}


def test_a_chain_of_an_old_release_is_removed_with_its_last_backup():
    images = {BASE: {"a", "b"}}
    first = backup("a")
    second = backup("b")
    driver = patched_driver(images, first, second)
    driver.delete_backup(second)
    assert images == {BASE: {"a"}}
    driver.delete_backup(first)
    assert images == {}


def test_a_second_backup_of_a_snapshot_says_why_it_fails():
    driver = patched_driver({})
    driver._full_backup(backup("a", "creating", "s"))
    with pytest.raises(InvalidBackupError, match="only one backup of a snapshot"):
        driver._full_backup(backup("b", "creating", "t"))


def test_another_existing_image_is_reported_as_before():
    with pytest.raises(ImageExistsError):
        patched_driver({"volume-v.backup.a": set()})._full_backup(backup("a", "creating"))


@pytest.mark.parametrize("resource_patches", [False, True])
def test_the_startup_module_patches_the_driver(tmp_path, resource_patches):
    drivers = tmp_path / "cinder/backup/drivers"
    drivers.mkdir(parents=True)
    (drivers / "ceph.py").write_text("class CephBackupDriver:\n    _delete_backup_snapshot = _full_backup = None\n")
    (tmp_path / "startup.py").write_text(startup_source(resource_patches))
    script = (
        "import startup\n"
        "from cinder.backup.drivers.ceph import CephBackupDriver as driver\n"
        "assert driver._delete_backup_snapshot and driver._full_backup\n"
    )
    subprocess.run([sys.executable, "-c", script], cwd=tmp_path, check=True)
