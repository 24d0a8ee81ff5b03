"""The RBD images of deleted volumes and of backups."""

import json
from contextlib import closing

import pytest
from fake_recovery import FakeAccess, Image

SCHEMA = """
CREATE TABLE volumes (id, _name_id, project_id DEFAULT 'p', deleted DEFAULT 0, cluster_name, host);
CREATE TABLE volume_attachment (volume_id, deleted, attach_status);
CREATE TABLE backups (id, volume_id, snapshot_id, service_metadata, status DEFAULT 'available', project_id DEFAULT 'p',
    container DEFAULT 'backups', service DEFAULT 'cinder.backup.drivers.ceph.CephBackupDriver', deleted DEFAULT 0,
    host, fail_reason, created_at, updated_at);
"""
V, A, B = (f"{digit * 8}-0000-0000-0000-000000000000" for digit in "fab")
DELETED = f"volumes/volume-{V}.deleted"
BASE = f"backups/volume-{V}.backup.base"
CHAIN = f"volume-{V}.backup.{A}"
INTERNAL = {f"volume-{A}.clone_snap": 1, "backup.offsite.snap.1": 2}


@pytest.fixture
def cloud():
    access = FakeAccess(SCHEMA)
    with closing(access.database):
        yield access


@pytest.mark.parametrize("row", [{"id": V}, {"id": B, "_name_id": V}])
def test_a_deleted_volume_without_clones_is_erased(cloud, row):
    cloud.insert("volumes", deleted=1, **row)
    cloud.images[DELETED] = Image(INTERNAL)
    (leak,) = cloud.find("deleted volumes")
    leak.action()
    assert (leak.automatic, leak.project, cloud.images, cloud.trash) == (True, "p", {}, {})


@pytest.mark.parametrize(("deleted", "clones"), [(1, 1), (0, 0)])
def test_it_is_no_leak_while_it_has_a_clone_or_a_row(cloud, deleted, clones):
    cloud.insert("volumes", id=V, deleted=deleted)
    cloud.images[DELETED] = Image(INTERNAL, clones)
    assert cloud.find("deleted volumes") + cloud.find("volume data") == []


def test_without_a_record_it_needs_confirmation_and_can_be_purged_from_the_trash(cloud):
    cloud.images[DELETED] = Image(INTERNAL)
    (leak,) = cloud.find("deleted volumes")
    leak.action()
    assert (leak.automatic, cloud.trash) == (False, {DELETED: Image()})


def test_a_snapshot_that_cinder_did_not_know_is_kept(cloud):
    cloud.insert("volumes", id=V, deleted=1)
    cloud.images[DELETED] = Image(INTERNAL | {f"snapshot-{B}": 3})
    (leak,) = cloud.find("deleted volumes")
    leak.action()
    assert (leak.automatic, len(cloud.trash[DELETED].snapshots)) == (False, 3)


@pytest.mark.parametrize(
    "row",
    [
        {"snapshot_id": "s"},
        {"snapshot_id": "s", "status": "creating"},
        {"service_metadata": json.dumps({"base": BASE.partition("/")[2]})},
    ],
)
def test_the_backup_of_a_snapshot_is_no_leak(cloud, row):
    cloud.insert("backups", id=B, volume_id=V, **row)
    cloud.images[BASE] = Image()
    assert cloud.find("backup data") == []


def test_its_image_is_a_leak_without_its_row(cloud):
    cloud.insert("backups", id=B, volume_id=V, service_metadata=json.dumps({"base": CHAIN}))
    cloud.images = {BASE: Image(), f"backups/{CHAIN}": Image()}
    assert [(each.id, each.automatic) for each in cloud.find("backup data")] == [(BASE, False)]


@pytest.mark.parametrize(
    ("images", "other", "repeated"),
    [([BASE], "available", False), ([BASE, f"backups/{CHAIN}"], "available", True), ([], "error", True)],
)
def test_a_deletion_is_not_repeated_if_cinder_would_erase_another_backup(cloud, images, other, repeated):
    cloud.insert("backups", id=A, volume_id=V, status="deleting", service_metadata=json.dumps({"base": CHAIN}))
    cloud.insert("backups", id=B, volume_id=V, status=other, snapshot_id="s")
    cloud.images = dict.fromkeys(images, Image())
    (stuck,) = cloud.find("backups")
    stuck.action()
    assert cloud.request.called == repeated
    assert cloud.find("backups") == []
