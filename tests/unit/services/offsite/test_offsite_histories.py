"""Random histories with faults in the backup: the restore equals the original, or the point says what it lacks."""

import copy
import json
import os
import random

import pytest
from model_offsite import PROJECTS, Site
from model_rbd import BLOCK, Disk
from model_rgw import Object, refusal

from fournines.services.offsite.onhost import offsite_buckets, offsite_bundle, offsite_objects, offsite_plan
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.openstack.patches.onhost.nova_snapshots import PREFIX

SEEDS = int(os.environ.get("NINES_SEEDS", "40"))
LETTERS = "az09 /.%+?'\"\\\n\t\x01é\u00a0\u3000漢😀"
NO_UPLOADS = {"Policy": json.dumps({"Statement": [{"Effect": "Deny", "Action": "s3:PutObject"}]})}


class KilledError(BaseException):
    pass


def state_of(disk):
    """Without the first block, in which a running guest counts."""
    theirs = [each for each in disk.snapshots.values() if not each.name.startswith(PREFIX)]
    kept = [(each.name, each.data, each.protected) for each in theirs if not each.name.endswith(".clone_snap")]
    return disk.data[BLOCK:], kept


class History:
    def __init__(self, site, seed):
        self.site = site
        self.choice = random.Random(seed)
        self.rows = {}
        """ID -> (table, pool, image)."""
        self.guests = {}
        """ID -> the IDs of its disks."""
        self.harmed = set()
        self.ticks = 0

    def text(self):
        return "".join(self.choice.choices(LETTERS, k=self.choice.randint(1, 6)))

    def data(self, blocks=None):
        return self.choice.randbytes(BLOCK * (blocks or self.choice.randint(2, 9)))

    def disk(self, key):
        _, pool, image = self.rows[key]
        return self.site.ceph.images[pool].get(image)

    def pick(self, *tables):
        found = [key for key, row in self.rows.items() if row[0] in tables and key not in self.harmed]
        return self.choice.choice(found) if found else None

    def add_volume(self, data=None):
        key = self.site.volume(data or self.data(), self.choice.choice(PROJECTS), display_name=self.text())
        self.rows[key] = ("cinder.volumes", "volumes", f"volume-{key}")
        return key

    def add_guest(self):
        volumes = [self.add_volume() for _ in range(self.choice.randrange(3))]
        key = self.site.guest(self.data(), volumes, self.choice.choice(("g1", "g2")))
        self.rows[key] = ("nova.instances", "vms", f"{key}_disk")
        self.guests[key] = [key, *volumes]
        self.tick()

    def add_image(self):
        key = self.site.new_id()
        self.site.insert("glance.images", id=key, owner=PROJECTS[0], name=self.text())
        self.rows[key] = ("glance.images", "images", key)
        self.site.ceph.images["images"][key] = Disk(self.data())
        self.disk(key).snap("snap")
        self.disk(key).snapshots[self.disk(key).named("snap")].protected = True

    def add_backup(self):
        key = self.site.new_id()
        volume = self.site.new_id()
        of_snapshot = self.choice.random() < 0.5
        image = f"volume-{volume}.backup.{'base' if of_snapshot else key}"
        row = {"snapshot_id": "s"} if of_snapshot else {"service_metadata": json.dumps({"base": image})}
        self.site.insert("cinder.backups", id=key, project_id=PROJECTS[0], volume_id=volume, **row)
        self.rows[key] = ("cinder.backups", "backups", image)
        self.site.ceph.images["backups"][image] = Disk(self.data())
        if not of_snapshot:
            self.disk(key).snap(f"backup.{key}.snap.1")

    def write(self):
        if key := self.pick("cinder.volumes", "nova.instances"):
            disk = self.disk(key)
            disk.write(
                self.choice.randint(1, len(disk.data) // BLOCK), self.choice.choice((self.data(1), bytes(BLOCK)))
            )

    def snapshot_or_clone(self):
        if key := self.pick("cinder.volumes"):
            snapshot = self.site.new_id()
            if self.choice.random() < 0.7:
                self.site.insert("cinder.snapshots", id=snapshot, volume_id=key)
                self.disk(key).snap(f"snapshot-{snapshot}")
            else:
                self.disk(key).snap(f"volume-{self.add_volume(self.disk(key).data)}.clone_snap")

    def delete_snapshot(self):
        if key := self.pick("cinder.volumes"):
            for number, each in [*self.disk(key).snapshots.items()]:
                if each.name.startswith("snapshot-"):
                    self.site.delete("cinder.snapshots", each.name.removeprefix("snapshot-"))
                    del self.disk(key).snapshots[number]
                    return

    def delete(self):
        if key := self.pick("cinder.volumes", "nova.instances", "glance.images", "cinder.backups"):
            table, pool, image = self.rows.pop(key)
            self.site.delete(table, key, "uuid" if pool == "vms" else "id")
            del self.site.ceph.images[pool][image]
            self.guests = {guest: [it for it in own if it != key] for guest, own in self.guests.items() if guest != key}

    def lose_image(self):
        if key := self.pick("cinder.volumes", "nova.instances", "glance.images", "cinder.backups"):
            self.harmed.add(key)
            del self.site.ceph.images[self.rows[key][1]][self.rows[key][2]]

    def some_bucket(self):
        buckets = [each for (owner, _), each in self.site.gateway.buckets.items() if owner in PROJECTS]
        if not buckets or self.choice.random() < 0.15:
            return self.site.bucket(self.text().replace("/", ""), self.choice.choice(PROJECTS))
        return self.choice.choice(buckets)

    def put_object(self):
        bucket = self.some_bucket()
        key = self.choice.choice([*bucket.objects, self.text(), self.text()])
        flags = {
            name: self.choice.random() < odds for name, odds in (("public", 0.3), ("manifest", 0.2), ("locked", 0.04))
        }
        tags = self.choice.choice(([], [{"Key": "k", "Value": self.text()}]))
        data = self.choice.randbytes(self.choice.choice((0, 9, 300, 2000)))
        kms_key = self.choice.choice(("", "", "key"))
        bucket.objects[key] = Object(data, {"title": self.text()}, tags=tags, kms_key=kms_key, **flags)

    def change_object(self):
        """In ways that no listing shows, or by deleting it."""
        objects = self.some_bucket().objects
        for key in self.choice.sample(sorted(objects), min(2, len(objects))):
            if objects[key].manifest:
                objects[key].data = self.data()
            elif objects[key].public:
                objects[key].public = False
            elif self.choice.random() < 0.1:
                objects[key] = Object(b"new", lost=True)
            else:
                del objects[key]

    def set_policy(self):
        settings = self.some_bucket().settings
        if not settings.pop("bucket_policy", None):
            settings["bucket_policy"] = NO_UPLOADS

    def day(self):
        common = [self.add_volume, self.add_guest, self.add_image, self.add_backup, self.delete, self.set_policy]
        common += [self.snapshot_or_clone, self.delete_snapshot, self.change_object] * 2 + [
            self.write,
            self.put_object,
        ] * 5
        for action in self.choice.choices(common, k=14):
            action()
        if self.choice.random() < 0.25:
            self.lose_image()

    def tick(self):
        self.ticks += 1
        for disk in (self.disk(key) for own in self.guests.values() for key in own):
            if disk:
                disk.write(0, self.ticks.to_bytes(BLOCK))

    def inject_faults(self):
        rate = self.choice.choice((0, 0, 0.03, 0.15))
        self.site.gateway.kms_down = bool(rate) and self.choice.random() < 0.4
        self.site.silent_hosts = {"g2"} if rate and self.choice.random() < 0.4 else set()

        def on_event(kind):
            if kind == "snapshot":
                self.tick()
            if self.choice.random() < rate:
                fault = self.choice.choice(("error", "error", "error", "delete", "delete a snapshot", "kill"))
                if fault == "error":
                    raise refusal(503, "SlowDown") if kind == "get" else OffsiteError(f"the {kind} failed")
                if fault == "kill":
                    raise KilledError
                (self.delete if fault == "delete" else self.delete_snapshot)()

        self.site.on_event = on_event
        return not rate

    def truth(self):
        disks = {key: (*row[1:], state_of(self.disk(key))) for key, row in self.rows.items() if self.disk(key)}
        buckets = {key: each for key, each in self.site.gateway.buckets.items() if key[0] in PROJECTS}
        return {"disks": disks, "harmed": {*self.harmed}, **copy.deepcopy({"buckets": buckets, "guests": self.guests})}


def named_in(manifest):
    return {each["id"] for each in (*manifest["failed"], *manifest["skipped"])}


def assert_restores(site, point, truth, *, newest):
    """Of an older point, grants and policies are those of the newest."""
    manifest = site.manifest(point)
    ceph, gateway, results = site.restore(point)
    assert [each for each in results.values() if each.get("error") or each.get("refused")] == []
    named = named_in(manifest)
    vague = any(each["kind"] == "all" for each in manifest["failed"])
    (listed,) = (each for each in site.points().all() if each["name"] == point)
    assert listed["complete"] == (not named)
    assert vague or truth["harmed"] <= named
    for key, (pool, image, (data, snapshots)) in truth["disks"].items():
        if image in ceph.images[pool]:
            restored = state_of(ceph.images[pool][image])
            assert restored[0] == data
            # One that was deleted during the backup may be there.
            assert [each for each in restored[1] if each in snapshots] == snapshots
            assert not [it for it in ceph.images[pool][image].snapshots.values() if it.name.endswith(".clone_snap")]
        else:
            assert vague or key in named
    for own in truth["guests"].values():
        places = [truth["disks"][key][:2] for key in own if key in truth["disks"] and key not in named]
        counters = {ceph.images[pool][image].data[:BLOCK] for pool, image in places if image in ceph.images[pool]}
        assert len(counters) <= 1 or vague
    items = {each["id"]: each for each in manifest["items"]}
    for (project, name), bucket in truth["buckets"].items():
        if (key := f"{project}/{name}") not in items:
            assert vague or key in named
            continue
        lacking = items[key]["unreadable"]
        assert bool(lacking) == (key in named)
        restored = gateway.buckets[project, name]
        expected = {key: each for key, each in bucket.objects.items() if key not in lacking}
        if newest:
            assert (restored.objects, restored.settings) == (expected, bucket.settings)
        assert {key: it.data for key, it in restored.objects.items()} == {key: it.data for key, it in expected.items()}


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_restore_equals_the_original_or_the_point_says_what_it_lacks(monkeypatch, tmp_path, seed):
    for module, name, value in (
        (offsite_bundle, "PIECE_BYTES", 12000 if seed % 2 else 400),
        (offsite_bundle, "BUNDLE_BYTES", 30000 if seed % 4 else 1500),
        (offsite_buckets, "_TAR_OBJECTS", 3),
        (offsite_objects, "_SMALL", 512),
        (offsite_plan, "REPOSITORY_ITEMS", 9),
        (offsite_plan, "BATCH_ITEMS", 5),
    ):
        monkeypatch.setattr(module, name, value)
    site = Site(monkeypatch, tmp_path)
    site.insert("barbican.secrets", id="key")
    history = History(site, seed)
    truths = {}
    last_good = {}
    for _ in range(7):
        history.day()
        faultless = history.inject_faults()
        try:
            summary = site.back_up(days=history.choice.choice((1, 1, 12)))
        except (KilledError, OffsiteError):
            assert not faultless
        newest = [each["name"] for each in site.points().all()][-1:]
        if not newest or newest[0] in truths:
            continue
        truth = truths[newest[0]] = history.truth()
        assert_restores(site, newest[0], truth, newest=True)
        manifest = site.manifest(newest[0])
        if faultless:
            assert summary["verified"]["failed"] == []
            lost = {
                f"{project}/{name}"
                for (project, name), it in truth["buckets"].items()
                if any(each.lost for each in it.objects.values())
            }
            assert {each["id"] for each in summary["failed"]} == truth["harmed"] | lost
            ours = [
                [it for it in disk.snapshots.values() if it.name.startswith(PREFIX)]
                for pool in site.ceph.images.values()
                for disk in pool.values()
            ]
            assert max(map(len, ours), default=0) <= 1
        whole = {each["id"] for each in manifest["items"]} - named_in(manifest)
        last_good |= {key: each for key, each in truth["disks"].items() if key in whole}
        if lost := sorted(truth["harmed"] & last_good.keys()):
            ceph = site.restore(newest[0], last_good=True)[0]
            for pool, image, (data, _) in map(last_good.get, lost):
                assert state_of(ceph.images[pool][image])[0] == data
    for each in site.points().all():
        assert_restores(site, each["name"], truths[each["name"]], newest=False)
