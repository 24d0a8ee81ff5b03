"""Backups and restores over many nights, against a model of the site."""

import json
import sys
import threading
from collections import Counter

import model_rgw
import pytest
from model_offsite import PROJECTS, Site
from model_rbd import BLOCK, Disk
from model_rgw import Object, refusal

from fournines.ops.offsite import contents
from fournines.ops.offsite.job import Manifest
from fournines.services.offsite.onhost import offsite_backup, offsite_plan, offsite_queue, offsite_tasks
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_run import TESTS
from fournines.services.offsite.onhost.offsite_store import Store

OLD = b"o" * BLOCK
NEW = b"n" * BLOCK
OWNER = PROJECTS[0]
PUBLIC = {"Policy": json.dumps({"Statement": [{"Effect": "Allow", "Principal": "*"}]})}


@pytest.fixture
def site(monkeypatch, tmp_path):
    return Site(monkeypatch, tmp_path)


def volumes(site):
    return site.ceph.images["volumes"]


def failures(summary, which="failed"):
    return {each["id"]: each["why"] for each in summary[which]}


def test_a_missing_image_is_named_and_its_last_copy_outlives_the_points(site):
    lost = site.volume(OLD)
    guest = site.guest(OLD)
    site.volume(NEW)
    first = site.back_up()["name"]
    del volumes(site)[f"volume-{lost}"]
    site.ceph.images["vms"].clear()
    for _ in range(4):
        summary = site.back_up()
    assert failures(summary) == {
        lost: f"Ceph has no image volumes/volume-{lost}",
        guest: f"Ceph has no image vms/{guest}_disk",
    }
    assert [(each["name"] == first, each["complete"]) for each in site.points().all()] == [(True, True)] + [
        (False, False)
    ] * 2
    assert site.points().last_report()["failed"] == 2
    assert f"volume-{lost}" not in site.restore(summary["name"])[0].images["volumes"]
    assert site.restore(summary["name"], last_good=True)[0].images["volumes"][f"volume-{lost}"].data == OLD
    with pytest.raises(SystemExit, match="the recovery point is incomplete"):
        site.back_up(nightly=True)


def test_a_deleted_volume_leaves_the_store_although_it_shared_a_bundle(site):
    deleted = site.volume(OLD)
    site.volume(NEW)
    site.back_up()
    prefix = f"rbd.volumes.{volumes(site).pop(f'volume-{deleted}').id}."
    site.delete("cinder.volumes", deleted)
    assert site.back_up()["failed"] == []
    assert [name for name in site.pieces() if prefix in name]
    site.back_up()
    assert not [name for name in site.pieces() if prefix in name]


def test_what_never_had_an_image_is_not_missing(site):
    site.insert("cinder.volumes", id="failed", project_id=OWNER, status="error", launched_at=None)
    site.insert("nova.instances", uuid="from a volume", project_id=OWNER)
    site.insert("nova.block_device_mapping", instance_uuid="from a volume", destination_type="volume", boot_index=0)
    site.insert("nova.instances", uuid="shelved", project_id=OWNER, host=None, vm_state="shelved_offloaded")
    assert site.back_up()["failed"] == []


def test_a_missing_ephemeral_disk_or_snapshot_is_named(site):
    guest = site.guest(OLD)
    site.insert("nova.block_device_mapping", instance_uuid=guest, source_type="blank", destination_type="local")
    volume = site.volume(OLD)
    site.insert("cinder.snapshots", id="gone", volume_id=volume)
    assert failures(site.back_up()) == {
        guest: f"Ceph has no image vms/{guest}_disk.eph0",
        volume: "its image lacks these snapshots: gone",
    }


def test_a_volume_that_migrates_during_the_backup_is_copied(site):
    key = site.volume(OLD)

    def migrate(kind):
        if kind == "export" and volumes(site).pop(f"volume-{key}", None):
            volumes(site)["volume-moved"] = Disk(NEW)
            site.sql.execute("UPDATE cinder.volumes SET _name_id = 'moved'")

    site.on_event = migrate
    summary = site.back_up()
    assert summary["failed"] == []
    assert site.restore(summary["name"])[0].images["volumes"]["volume-moved"].data == NEW


def test_a_dropped_database_does_not_pass_for_deleted_volumes(site):
    key = site.volume(OLD)
    site.back_up()
    site.sql.execute("DELETE FROM information_schema.schemata WHERE schema_name = 'cinder'")
    for _ in range(3):
        summary = site.back_up()
    assert [each["why"] for each in summary["failed"]] == ["its database is missing"]
    assert [each["id"] for each in site.manifest(summary["name"])["older"]] == [key]


def test_what_no_backup_can_read_makes_the_point_incomplete_and_expiry_goes_on(site):
    site.back_up()
    foreign = site.volume(OLD, host="h@nfs#nfs")
    for _ in range(3):
        summary = site.back_up(nightly=True)
    assert (summary["failed"], [*failures(summary, "skipped")]) == ([], [foreign])
    assert [each["complete"] for each in site.points().all()] == [False, False]
    assert site.back_up(days=0, nightly=True) is None


def test_a_guests_disks_are_of_one_instant_or_named(site):
    volume = site.volume(OLD)
    guest = site.guest(OLD, [volume], "g2")
    site.on_event = lambda kind: pytest.fail("QEMU takes these snapshots") if kind == "snapshot" else None
    assert site.back_up()["failed"] == []
    site.on_event = lambda kind: None
    site.silent_hosts = {"g2"}
    why = f"it is not of the same instant as the other disks of guest {guest}: g2 did not answer"
    summary = site.back_up()
    assert failures(summary) == {guest: why, volume: why}
    assert len(site.manifest(summary["name"])["older"]) == 2


def test_an_outage_of_the_key_service_fails_the_object_and_keeps_its_copy(site):
    site.insert("barbican.secrets", id="key")
    bucket = site.bucket("b", secret=Object(OLD, kms_key="key"), plain=Object(OLD))
    site.back_up()
    bucket.objects["secret"] = Object(NEW, kms_key="key")
    site.gateway.kms_down = True
    for _ in range(3):
        summary = site.back_up()
    assert "1 of its objects, such as 'secret': the gateway cannot get its key" in failures(summary)[f"{OWNER}/b"]
    assert [*site.restore(summary["name"])[1].buckets[OWNER, "b"].objects] == ["plain"]
    assert site.restore(summary["name"], last_good=True)[1].buckets[OWNER, "b"].objects["secret"].data == OLD
    site.delete("barbican.secrets", "key")
    assert site.back_up()["failed"] == []


def test_a_bucket_that_the_gateway_lost_is_not_taken_for_deleted(site):
    site.bucket("lost", data=Object(OLD))
    site.bucket("deleted", data=Object(OLD))
    site.back_up()
    del site.gateway.buckets[OWNER, "deleted"]
    assert site.back_up()["failed"] == []
    site.gateway.buckets.clear()
    site.ceph.fsid = "the pools were created anew"
    for _ in range(3):
        summary = site.back_up()
    assert [*failures(summary)] == [f"{OWNER}/lost"]
    assert site.restore(summary["name"], last_good=True)[1].buckets[OWNER, "lost"].objects["data"].data == OLD


def test_no_point_restores_what_was_made_private_as_public(site):
    bucket = site.bucket("b", closed=Object(OLD, public=True), open=Object(OLD, public=True))
    bucket.settings["bucket_policy"] = PUBLIC
    before = site.back_up()["name"]
    bucket.objects["closed"].public = False
    bucket.settings.clear()
    for point in (site.back_up()["name"], before):
        restored = site.restore(point)[1].buckets[OWNER, "b"]
        assert ({key: it.public for key, it in restored.objects.items()}, restored.settings) == (
            {"closed": False, "open": True},
            {},
        )


def test_one_refused_object_does_not_stop_the_others(site, monkeypatch):
    site.bucket("b", **{str(number): Object(OLD) for number in range(50)})
    point = site.back_up()["name"]
    put = model_rgw.Client.put_object

    def picky(client, **arguments):
        if arguments["Key"] == "12":
            raise refusal(500, "UnknownError")
        put(client, **arguments)

    monkeypatch.setattr(model_rgw.Client, "put_object", picky)
    _, gateway, results = site.restore(point)
    assert (len(gateway.buckets[OWNER, "b"].objects), [*results[0]["refused"]]) == (49, ["12"])


def test_what_a_client_wrote_first_is_kept_and_reported_and_the_quota_returns(site):
    site.bucket("b", state=Object(OLD), large=Object(bytes(2000))).settings["bucket_policy"] = PUBLIC
    point = site.back_up()["name"]
    early = model_rgw.Gateway(lambda kind: None)
    early.user(OWNER)
    early.buckets[OWNER, "b"] = model_rgw.Bucket({"state": Object(NEW)})
    results = site.restore(point, gateway=early)[2]
    assert {key: it.data for key, it in early.buckets[OWNER, "b"].objects.items()} == {
        "state": NEW,
        "large": bytes(2000),
    }
    assert [each.why for each in Manifest.model_validate(site.manifest(point)).conflicts(results)] == [
        '1 objects exist with other content, and were kept: ["state"]',
        "it was created anew, without its bucket_policy",
    ]


def test_a_held_point_does_not_expire(site):
    site.bucket("b", data=Object(OLD))
    point = site.back_up()["name"]
    for scope in ("one", "other"):
        site.points().hold(point, scope)
    site.points().release(point, "one")
    site.gateway.buckets.clear()
    for _ in range(3):
        site.back_up()
    assert site.restore(point)[1].buckets[OWNER, "b"].objects["data"].data == OLD
    site.points().release(point)
    site.back_up()
    assert point not in [each["name"] for each in site.points().all()]


def test_a_damaged_piece_costs_only_its_own_volume(site):
    keys = [site.volume(bytes([number]) * BLOCK) for number in range(1, 4)]
    point = site.back_up()["name"]
    site.damage(f".{volumes(site)[f'volume-{keys[1]}'].id}.")
    ceph, _, results = site.restore(point)
    assert [*ceph.images["volumes"]] == [f"volume-{keys[0]}", f"volume-{keys[2]}"]
    assert "is damaged" in results[1]["error"]


def test_the_samples_cover_everything_in_time_and_find_a_wrong_copy(site):
    keys = [site.volume(OLD) for _ in range(8)]
    site.bucket("b", data=Object(OLD))
    nights = [site.back_up()["verified"] for _ in range(3)]
    assert max(each["items"] for each in nights) <= 4
    assert nights[-1]["share"] == 1
    disk = volumes(site)[f"volume-{keys[0]}"]
    disk.data = NEW
    for each in disk.snapshots.values():
        each.data = NEW
    found = [failures(site.back_up()["verified"]) for _ in range(4)]
    # The night after, it is copied anew.
    assert [each for each in found if each] == [{keys[0]: f"the copy differs in the {BLOCK} bytes from 0"}]
    assert site.restore(site.points().all()[-1]["name"])[0].images["volumes"][f"volume-{keys[0]}"].data == NEW
    assert (len(volumes(site)), [*site.gateway.users]) == (8, [OWNER])


def test_a_failed_test_restore_is_reported_until_the_next_one_has_ended(site, monkeypatch):
    site.volume(OLD)
    site.back_up()
    site.damage("rbd.")
    site.back_up()
    monkeypatch.setattr(offsite_backup, "restore_sample", lambda *_: sys.exit("killed"))
    with pytest.raises(SystemExit):
        site.back_up()
    assert site.points().last_report()["verified"]["failed"] == 1


def test_full_reads_are_spread_over_the_month(monkeypatch, tmp_path):
    site = Site(monkeypatch, tmp_path, verify_days=0)
    for _ in range(30):
        site.volume(OLD * 2)
    site.back_up()
    full = Counter()
    for night in range(30):
        for disk in volumes(site).values():
            disk.write(1, bytes([night]) * BLOCK)
        items = site.manifest(site.back_up()["name"])["items"]
        full.update((night, each["id"]) for each in items if len(each["pieces"]) == 1)
    assert sorted(Counter(key for _, key in full).values()) == [1] * 30
    assert max(Counter(night for night, _ in full).values()) <= 4


def test_restic_starts_for_each_batch_and_not_for_each_piece(monkeypatch, tmp_path):
    site = Site(monkeypatch, tmp_path, verify_days=0)
    for _ in range(100):
        site.volume(OLD)
    site.back_up()
    for disk in volumes(site).values():
        disk.write(0, NEW)
    site.restic_starts.clear()
    point = site.back_up()["name"]
    assert len(site.restic_starts) <= 25
    site.restic_starts.clear()
    assert {each.data for each in site.restore(point)[0].images["volumes"].values()} == {NEW}
    assert len(site.restic_starts) <= 20


def test_a_worker_shares_the_batches(site, monkeypatch):
    monkeypatch.setattr(offsite_plan, "BATCH_ITEMS", 1)
    for _ in range(3):
        site.volume(OLD)
    ceph = Ceph(site.settings)
    done = {}

    def work():
        with offsite_queue.opened(ceph, "backup") as queue:
            offsite_tasks.help_out(site.settings, ceph, queue, done)

    export = site.ceph.export_diff
    worker = threading.Thread(target=work)

    def slow_export(*words):
        if worker.ident is None:
            worker.start()
            worker.join()
        export(*words)

    monkeypatch.setattr(site.ceph, "export_diff", slow_export)
    summary = site.back_up()
    assert ([*done.values()], summary["items"], summary["failed"]) == ([{1, 2}], 3, [])


@pytest.mark.parametrize("count", [1, 10_000])
def test_repositories_stay_small(count):
    weights = {str(number): 5 << 30 for number in range(count)}
    layout = offsite_plan.place(weights, {}, ())
    assert max(Counter(layout.values()).values()) * (5 << 30) <= offsite_plan.REPOSITORY_BYTES
    assert offsite_plan.place(weights, layout, weights) == layout


def test_an_overfull_repository_sheds_what_is_read_anyway():
    weights = dict.fromkeys("abcd", offsite_plan.REPOSITORY_BYTES)
    assert offsite_plan.place(weights, dict.fromkeys("abcd", 0), "a") == {"a": 1, "b": 0, "c": 0, "d": 0}


def test_a_point_is_listed_with_its_sizes_and_what_it_lacks(site):
    lost = site.volume(OLD, display_name="db\x1b[2J")
    guest = site.guest(OLD * 32)
    site.bucket("photos", PROJECTS[1], one=Object(OLD))
    site.back_up()
    volumes(site).clear()
    point = site.back_up()["name"]
    manifest = Manifest.model_validate(site.manifest(point))
    rows = contents.rows(manifest, Store(site.settings).document(TESTS)["items"])
    assert [(each.subject.kind, each.bytes, bool(each.lacks)) for each in rows] == [
        ("volume", None, True),
        ("disk", 2048, False),
        ("bucket", 64, False),
    ]
    assert contents.text(manifest, rows).splitlines() == [
        f"{point} is incomplete.",
        "",
        f"project 'project a' {OWNER}                     2.0 KiB",
        "  volume 'db\\x1b[2J'                                                     missing",
        f"    {lost}",
        f"    ! Ceph has no image volumes/volume-{lost}",
        "    its last good copy is of 2027-01-16",
        "  guest disk                                                             2.0 KiB",
        f"    {guest}, tested 2027-01-16",
        "",
        f"project 'project b' {PROJECTS[1]}                        64 B",
        "  bucket 'photos'                                                           64 B",
        "    1 objects, tested 2027-01-17",
    ]
