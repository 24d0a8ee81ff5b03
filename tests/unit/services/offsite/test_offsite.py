"""Off-site backups. The suites `offsite-engines` and `offsite` run them with Ceph and restic."""

import io
import json
import struct
from itertools import pairwise
from types import SimpleNamespace

import pytest
from edited_cloud import edited, refused
from hypothesis import given
from hypothesis import strategies as st

from fournines.services import services_in
from fournines.services.backup.onhost.backup_retention import DAY_S
from fournines.services.offsite.onhost.offsite_images import stored_diffs
from fournines.services.offsite.onhost.offsite_points import marked, obsolete
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_rule import CYCLE_S, INCREMENTS, START, chain, current
from fournines.services.offsite.onhost.offsite_staging import strip_snapshots
from fournines.services.openstack.patches.onhost import nova_snapshots
from fournines.state import Vault

BACKUP = "services.backup={recipients_file: /r, s3: {url: 'https://s3.test/b/f', access_key: A, key_file: /k}}"
IDS = st.integers(1, 12)


@given(st.sets(st.tuples(st.integers(0, 12), IDS)), st.sets(IDS), st.sets(IDS, min_size=1))
def test_a_chain_restores_every_snapshot_and_reads_only_existing_ones(stored, kept, own):
    kept -= own
    diffs = chain(stored, kept, own)
    assert (diffs[0][0], diffs[-1][1]) == (START, max(kept | own))
    assert all(first[1] == second[0] for first, second in pairwise(diffs))
    assert kept <= {end for _, end in diffs}
    assert all({*diff} <= {START} | kept | own for diff in diffs if diff not in stored)
    assert {*chain(stored | {*diffs}, kept, own)} <= stored | {*diffs}


def test_each_night_reads_one_increment_until_the_chain_is_replaced():
    stored, full_reads = set(), []
    for night in range(1, 3 * INCREMENTS):
        diffs = chain(stored, [], [night - 1, night] if night > 1 else [night])
        (new,) = {*diffs} - stored
        stored.add(new)
        full_reads += [night] * (new[0] == START)
        assert len(diffs) <= INCREMENTS + 1
    assert full_reads == [1, INCREMENTS + 2, 2 * INCREMENTS + 3]


def test_a_killed_first_backup_is_continued():
    assert chain({(0, 3), (3, 5)}, [3], [5, 9]) == [(0, 3), (3, 5), (5, 9)]


def test_a_missing_piece_is_read_again():
    assert chain({(4, 5)}, [], [5, 6]) == [(0, 6)]


@pytest.mark.parametrize(
    ("listing", "tars", "stay"),
    [
        ({"a": [6, "e", 1], "b": [4, "e", 1]}, {"t": (10, 0)}, {"a", "b"}),
        ({"a": [6, "e", 1], "b": [4, "other", 1]}, {"t": (10, 0)}, {"a"}),
        ({"a": [6, "e", 2], "b": [4, "e", 1]}, {"t": (10, 0)}, set()),
        ({"a": [6, "e", 1], "b": [4, "e", 1]}, {}, set()),
        ({"a": [6, "e", 1], "b": [4, "e", 1]}, {"t": (10, -CYCLE_S)}, set()),
    ],
    ids=["unchanged", "overwritten", "mostly garbage", "missing", "old"],
)
def test_objects_are_read_again_only_when_needed(listing, tars, stay):
    assert current(listing, {"a": [6, "e", 1, "t"], "b": [4, "e", 1, "t"]}, tars, 1).keys() == stay


def test_pieces_are_grouped_by_image():
    names = ["rbd.a.b.1f.0-4.diff", "rbd.a.b.1f.4-7.diff", "s3.p.h.1.tar", "manifest.x.json"]
    assert stored_diffs(names) == {"rbd.a.b.1f.": {(0, 4), (4, 7)}}


def test_a_diff_is_imported_without_its_snapshots():
    diff = io.BytesIO(b"rbd diff v1\nf" + struct.pack("<I", 1) + b"tt" + struct.pack("<I", 2) + b"ffsREST")
    assert strip_snapshots(diff) + diff.read() == b"rbd diff v1\nsREST"
    with pytest.raises(OffsiteError):
        strip_snapshots(io.BytesIO(b""))


def test_only_marked_archives_are_recovery_points():
    names = [f"c-2027010{day}T030000Z-c1.tar.age" for day in (1, 2, 3)]
    sizes = dict.fromkeys((*names, f"{names[0]}.complete", f"{names[1]}.incomplete"), 0)
    assert [(each["name"], each["complete"]) for each in marked("c", sizes)] == [(names[0], True), (names[1], False)]


def test_the_newest_complete_point_outlives_incomplete_ones():
    points = [{"name": str(day), "time": day * DAY_S, "complete": day < 3, "held": False} for day in range(1, 7)]
    assert obsolete(points, 2, 100 * DAY_S) == ["1", "3", "4"]


@pytest.mark.parametrize(
    ("changes", "text"),
    [(("accept={BACKUP-NONE: a trial}",), "needs services.backup"), ((), "needs a bucket")],
)
def test_it_needs_archives_and_a_store(changes, text):
    assert text in str(refused("services.offsite={}", *changes))


def test_hosts_get_the_stores_folder_and_a_password_that_the_vault_keeps(tmp_path):
    (tmp_path / "r").write_text("age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p\n")
    (tmp_path / "k").write_text("secret\n")
    cloud = edited(BACKUP.replace(" /", f" {tmp_path}/"), "services.offsite={projects: shop}")
    vault, service = Vault(tmp_path / "vault"), services_in(cloud)["offsite"]
    resources = service.resources(cloud, service.placement.hosts[0], vault)
    (conf,) = (each for each in resources if getattr(each, "path", "").endswith("offsite.json"))
    settings = json.loads(conf.content)
    assert (conf.mode, settings["projects"]) == (0o600, ["shop"])
    assert (settings["s3"]["prefix"], settings["password"]) == (
        f"f/offsite/{cloud.name}/",
        vault.password("offsite repository"),
    )


@pytest.mark.parametrize(
    ("members", "codes"),
    [
        ([{"age": 3600}, {"age": 90 * 3600}], ["OFFSITE-AGE"]),
        ([{"age": 27 * 3600}], ["OFFSITE-STALE"]),
        ([{"age": 27 * 3600, "running": True}], ["OFFSITE-AGE"]),
        ([{"age": 51 * 3600, "running": True}], ["OFFSITE-STALE"]),
        ([{"age": None, "running": True}], ["OFFSITE-AGE"]),
        ([{"age": None}], ["OFFSITE-STALE"]),
        ([{"age": 0, "restoring": True}], ["OFFSITE-RESTORE-UNFINISHED", "OFFSITE-AGE"]),
        ([{"age": 0, "complete": False}], ["OFFSITE-AGE", "OFFSITE-INCOMPLETE"]),
        ([{"age": 0, "complete": False, "failed": 2}, {"age": 86400}], ["OFFSITE-AGE", "OFFSITE-INCOMPLETE"]),
        ([{"age": 86400, "complete": False, "failed": 2}, {"age": 0}], ["OFFSITE-AGE"]),
        ([{"age": 0, "complete": False, "failed": 0, "skipped": 1}], ["OFFSITE-AGE", "OFFSITE-UNREADABLE"]),
        ([{"age": 0}, {"age": 1, "verified": {"failed": 1}}], ["OFFSITE-AGE", "OFFSITE-TEST-FAILED"]),
        ([{"age": 0, "verified": {"failed": 0, "share": 1}}], ["OFFSITE-AGE", "OFFSITE-TESTED"]),
        ([{"age": 0, "held": ["point"]}], ["OFFSITE-AGE", "OFFSITE-HELD"]),
        ([{}], []),
    ],
)
def test_status_gives_the_recovery_point(members, codes):
    cloud = edited(BACKUP, "services.offsite={}")
    lines = [*services_in(cloud)["offsite"].status_lines(cloud, {"offsite": dict(zip("abc", members, strict=False))})]
    notes = ("OFFSITE-AGE", "OFFSITE-UNREADABLE", "OFFSITE-TESTED", "OFFSITE-HELD")
    assert [(each.code, each.trouble) for each in lines] == [(code, code not in notes) for code in codes]


@pytest.mark.parametrize(("module", "wrapper"), [("tpool", "Proxy"), ("utils", "tpool_wrap")], ids=["31", "33"])
def test_nova_removes_only_the_backups_snapshots(monkeypatch, module, wrapper):
    class HasSnapshotsError(Exception):
        pass

    snapshots, removed = [], []

    class Image(io.StringIO):
        def list_snaps(self):
            return [{"name": name} for name in snapshots]

        remove_snap = snapshots.remove

    def remove(ioctx, name):
        if snapshots:
            raise HasSnapshotsError
        removed.append(name)

    rbd = SimpleNamespace(Image=lambda *_: Image(), ImageHasSnapshots=HasSnapshotsError, ImageNotFound=KeyError)
    proxy = type("RbdProxy", (), {"_rbd": SimpleNamespace(remove=remove)})
    utils = SimpleNamespace(rbd=rbd, RbdProxy=proxy, **{module: SimpleNamespace(**{wrapper: lambda call: call})})
    monkeypatch.setattr(nova_snapshots, "import_module", lambda name: utils)
    nova_snapshots.remove_backup_snapshots()
    snapshots += [f"{nova_snapshots.PREFIX}1", "nova-resize"]
    with pytest.raises(HasSnapshotsError):
        proxy().remove(None, "disk")
    assert (snapshots, removed) == (["nova-resize"], [])
    snapshots[:] = [f"{nova_snapshots.PREFIX}2"]
    proxy().remove(None, "disk")
    assert removed == ["disk"]
