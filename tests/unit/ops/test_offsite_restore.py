"""What a restore from the off-site store decides on this machine. The suite `offsite` runs all of it."""

import pytest

from fournines.errors import NinesError
from fournines.ops.offsite.copies import is_copyable
from fournines.ops.offsite.job import Item, Manifest, Point, choose, project_id, require_intact
from fournines.ops.offsite.store import Store
from fournines.ops.offsite.whole import with_original_times
from fournines.ops.restore import rbd, volumes

KEY = "00000000-0000-0000-0000-000000000001"


def item(kind="volume", **more):
    return Item.model_validate({"kind": kind, "id": KEY, "project": "p", "name": "a\x1b[2J", "bytes": 1} | more)


def test_a_restored_encrypted_volume_is_not_taken_for_a_replaced_one():
    image = rbd.Image(rbd.GIB, created=900, snapshots={"s": (1, 901), "later": (1, 950)}, luks=True)
    now = rbd.Inventory(500, {"ceph": {f"volume-{KEY}": image}, "foreign": None}, disks={})
    volume = volumes.Volume(KEY, KEY, "ceph", 1, "available", encrypted=True)
    own = item(pool="volumes", image=f"volume-{KEY}", created=100, snapshots=[{"name": "s", "created": 200}])
    dated = with_original_times(now, [own], {"ceph": "volumes"})
    assert [bool(volumes.decide(volume, each, {}, ()).hazard) for each in (now, dated)] == [True, False]
    assert volume.image(dated).snapshots == {"s": (1, 200), "later": (1, 950)}
    assert (dated.volumes["foreign"], dated.disks) == (None, {})


def test_damage_is_named_without_a_customers_control_characters():
    manifest = Manifest(name="point", projects={}, items=[item(), item("bucket")], failed=[], skipped=[])
    with pytest.raises(NinesError) as caught:
        require_intact("point", manifest.problems({0: {"error": "x.diff is\nmissing"}, 1: {}}))
    assert caught.value.message.splitlines()[1:] == [f"  volume {KEY} 'a\\x1b[2J': x.diff is missing"]


@pytest.mark.parametrize(
    ("disk", "copied"), [("disk", True), ("disk.eph0", True), ("disk.swap", False), ("disk.config", False)]
)
def test_only_disks_with_data_become_volumes(disk, copied):
    assert is_copyable(item("disk", about={"disk": disk})) == copied


def test_points_and_projects_are_found_by_name():
    points = [Point("a.tar.age", 1, True), Point("b.tar.age", 2, False)]
    assert [choose(points, wanted).time for wanted in ("latest", "a", "a.tar.age")] == [2, 1, 1]
    with pytest.raises(NinesError, match="it has none"):
        choose([], "latest")
    projects = {"1": "shop", "2": "twin", "3": "twin"}
    assert [project_id(projects, wanted, "Keystone") for wanted in ("shop", "3")] == ["1", "3"]
    with pytest.raises(NinesError, match="several projects named twin: 2, 3"):
        project_id(projects, "twin", "Keystone")


def test_a_store_needs_a_key_and_a_valid_url(monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "A")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY", raising=False)
    with pytest.raises(NinesError, match="needs the store's key"):
        Store.at("https://s3.test/bucket")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "S")
    with pytest.raises(NinesError, match="must be https://SERVER/BUCKET"):
        Store.at("s3://bucket")
    assert Store.at("https://s3.test/bucket/folder").bucket.parts == ("https://s3.test", "bucket", "folder/")


@pytest.mark.parametrize(
    "words",
    [
        ("restore", "latest", "--into", "p"),
        ("restore", "latest", "--key", "k", "--skip-damaged"),
        ("restore", "latest", "--project", "p", "--volume", "v"),
        ("restore", "--project", "p"),
        ("restore", "latest", "--offsite"),
        ("restore", "--ceph-monitors", "--offsite"),
        ("backup", "--offsite", "--verify"),
    ],
)
def test_contradicting_options_are_refused(nines, words):
    assert nines(*words).code == 2
