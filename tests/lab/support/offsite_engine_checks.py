"""Runs inside the sandbox of test_offsite_engines.py, with the hosts' modules bundled. The argument names a check."""

import hashlib
import json
import random
import subprocess
import sys
from pathlib import Path

from fournines.services.offsite.onhost import offsite_buckets, offsite_gateway, offsite_images
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_points import Points
from fournines.services.offsite.onhost.offsite_repository import OffsiteError, Repository
from fournines.services.openstack.patches.onhost.nova_snapshots import PREFIX, purge

SETTINGS = json.loads(Path("/etc/fournines/offsite.json").read_text())
POOL, MIB = SETTINGS["pools"][0], 1 << 20


def create(ceph, name, size, data=b""):
    with ceph.pool(POOL) as ioctx:
        ceph.rbd.RBD().create(ioctx, name, size, order=20)
    with ceph.image(POOL, name) as image:
        image.write(data, 0)


def contents(ceph, name):
    """Snapshot -> (checksum, protected), with None for the image itself."""
    found = {}
    with ceph.image(POOL, name, read_only=True) as image:
        names = [it["name"] for it in image.list_snaps() if not it["name"].startswith(PREFIX)]
        for each in (*names, None):
            image.set_snap(each)
            found[each] = (
                hashlib.sha256(image.read(0, image.size())).hexdigest(),
                each and image.is_protected_snap(each),
            )
    return found


def fix(ceph, name, kind="volume"):
    return offsite_images.snapshot(ceph, {"kind": kind, "pool": POOL, "image": name})


def copy(ceph, repository, item):
    return offsite_images.copy(ceph, repository, offsite_images.stored_diffs(repository.pieces), item)


def restored(ceph, repository, item):
    staged = offsite_images.stage(ceph, repository, item, snapshots=True)
    try:
        return contents(ceph, staged)
    finally:
        offsite_images.discard(ceph, POOL, staged)


def own_snapshots(ceph, name):
    with ceph.image(POOL, name, read_only=True) as image:
        return [it["name"] for it in image.list_snaps() if it["name"].startswith(PREFIX)]


def change(image, choice):
    """What customers and OpenStack do to a clone."""
    size, theirs = image.size(), [it["name"] for it in image.list_snaps() if not it["name"].startswith(PREFIX)]
    at = choice.randrange(size // MIB) * MIB + choice.choice((0, 0, 4096, 300_000))
    length, name = min(size - at, choice.choice((512, 65536, MIB, 3 * MIB))), choice.choice("abc")
    action = choice.choice(
        ("write", "write", "discard", "discard", "resize", "snapshot", "snapshot", "rollback", "flatten")
    )
    if action == "write":
        image.write(choice.randbytes(length), at)
    elif action == "discard":
        image.discard(at, length)
    elif action == "resize":
        image.resize(choice.randrange(4, 16) * MIB)
    elif action == "snapshot":
        image.remove_snap(name) if name in theirs else image.create_snap(name)
    elif action == "rollback" and theirs:
        image.rollback_to_snap(choice.choice(theirs))
    elif action == "flatten" and choice.random() < 0.3 and image.overlap():
        image.flatten()
    return action, at, length, name


def random_histories(ceph, repository):
    create(ceph, "parent", 8 * MIB, random.Random(0).randbytes(6 * MIB))
    with ceph.image(POOL, "parent") as image:
        image.create_snap("snap")
        image.protect_snap("snap")
    parent = copy(ceph, repository, fix(ceph, "parent", "image"))
    assert own_snapshots(ceph, "parent") == []
    assert restored(ceph, repository, parent) == contents(ceph, "parent")
    for seed in range(4):
        choice, name, history, points = random.Random(seed), f"clone-{seed}", [], []
        with ceph.pool(POOL) as ioctx:
            ceph.rbd.RBD().clone(ioctx, "parent", "snap", ioctx, name)
        for _ in range(5):
            with ceph.image(POOL, name) as image:
                history.append([change(image, choice) for _ in range(choice.randrange(7))])
            item = fix(ceph, name)
            # Otherwise the run is killed after its snapshot.
            if choice.random() < 0.8:
                points.append((copy(ceph, repository, item), contents(ceph, name)))
                assert len(own_snapshots(ceph, name)) == 1
        for item, expected in points:
            assert restored(ceph, repository, item) == expected, (seed, history, item["pieces"])


def increments(ceph, repository):
    choice = random.Random(1)
    create(ceph, "large", 100 * MIB, choice.randbytes(100 * MIB))
    first = copy(ceph, repository, fix(ceph, "large"))
    assert copy(ceph, repository, fix(ceph, "large"))["pieces"] == first["pieces"]
    with ceph.image(POOL, "large") as image:
        for block in choice.sample(range(25600), 256):
            image.write(choice.randbytes(4096), block * 4096)
    repository.bytes_read = repository.bytes_sent = 0
    second = copy(ceph, repository, fix(ceph, "large"))
    print(f"1 % of 100 MiB changed: read {repository.bytes_read}, sent {repository.bytes_sent}")
    assert MIB < repository.bytes_read < 3 * MIB
    assert MIB < repository.bytes_sent < 3 * MIB
    assert restored(ceph, repository, second) == contents(ceph, "large")


def deletions(ceph, repository):
    """Between the snapshot and the copy."""
    for name in ("deleted", "kept"):
        create(ceph, name, 4 * MIB, b"first")
        with ceph.image(POOL, name) as image:
            image.create_snap("theirs")
            image.write(b"second", MIB)
    items = [fix(ceph, "deleted"), fix(ceph, "kept")]
    for name in ("deleted", "kept"):
        with ceph.image(POOL, name) as image:
            image.remove_snap("theirs")
    with ceph.pool(POOL) as ioctx:
        purge(ceph.rbd, ioctx, "deleted")
        ceph.rbd.RBD().remove(ioctx, "deleted")
    assert copy(ceph, repository, items[0]) is None
    assert fix(ceph, "deleted") is None
    assert restored(ceph, repository, copy(ceph, repository, items[1])) == contents(ceph, "kept")
    create(ceph, "without-snapshots", 4 * MIB, b"data")
    item = copy(ceph, repository, fix(ceph, "without-snapshots", "volume backup"))
    assert restored(ceph, repository, item) == contents(ceph, "without-snapshots")


def damage(ceph, repository):
    s3, where = Points(SETTINGS)._store, SETTINGS["s3"]
    with s3._client() as client:

        def packs():
            listing = client.list_objects_v2(Bucket=where["bucket"], Prefix=f"{where['prefix']}restic/data/")
            return {each["Key"]: each["Size"] for each in listing.get("Contents", ())}

        before = packs()
        create(ceph, "damaged", 8 * MIB, random.Random(2).randbytes(8 * MIB))
        item = copy(ceph, repository, fix(ceph, "damaged"))
        pack = {"Bucket": where["bucket"], "Key": max(packs().keys() - before.keys(), key=packs().get)}
        data = client.get_object(**pack)["Body"].read()
        flipped = data[: 6 * MIB] + bytes([data[6 * MIB] ^ 1]) + data[6 * MIB + 1 :]
        for harm in (lambda: client.put_object(**pack, Body=flipped), lambda: client.delete_object(**pack)):
            harm()
            try:
                message = restored(ceph, repository, item)
            except OffsiteError as error:
                message = str(error)
            assert f"{item['pieces'][0]} is damaged" in message, message
            assert "damaged.restoring" not in ceph.names(POOL)
        client.put_object(**pack, Body=data)
    assert restored(ceph, repository, item) == contents(ceph, "damaged")


def view(s3, bucket):
    found = {"": offsite_buckets._settings(s3, bucket)}
    for key in offsite_buckets._listing(s3, bucket):
        where = {"Bucket": bucket, "Key": key}
        got, grants = s3.get_object(**where), s3.get_object_acl(**where)["Grants"]
        found[key] = hashlib.sha256(got["Body"].read()).hexdigest(), got["ContentType"], got["Metadata"]
        found[key] += (sorted(it["Permission"] for it in grants), s3.get_object_tagging(**where)["TagSet"])
    return found


def buckets(ceph, repository):
    gateway, choice, (old, new) = offsite_gateway.Gateway(SETTINGS, ceph.login), random.Random(3), ("a" * 32, "b" * 32)
    gateway.ensure_user(old, "old", None)
    gateway.ensure_user(new, "new", {"max_size": 1 << 30, "max_objects": -1})
    with gateway.owner(old) as (login, _), gateway.owner(new) as (other, user):
        assert (user["user_quota"]["enabled"], user["user_quota"]["max_size"]) == (True, 1 << 30)
        s3, where = offsite_gateway.client(login), {"Bucket": "photos"}
        s3.create_bucket(**where, ACL="public-read")
        s3.put_bucket_versioning(**where, VersioningConfiguration={"Status": "Enabled"})
        s3.put_bucket_tagging(**where, Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
        s3.put_bucket_cors(
            **where, CORSConfiguration={"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]}
        )
        rule = {"ID": "r", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 3}}
        s3.put_bucket_lifecycle_configuration(**where, LifecycleConfiguration={"Rules": [rule]})
        allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/www/*"}
        s3.put_bucket_policy(**where, Policy=json.dumps({"Version": "2012-10-17", "Statement": [allow]}))
        for key, size in (("large", 20 * MIB), ("empty", 0), ("folder/", 0), ("../it's 100% café\n+?", 9), ("gone", 9)):
            s3.put_object(**where, Key=key, Body=choice.randbytes(size), ContentType="image/png", Metadata={"a": "b"})
        s3.put_object(**where, Key="public", Body=b"x", ACL="public-read", Tagging="colour=red")
        s3.create_bucket(Bucket="container")
        s3.put_object(Bucket="container", Key="object", Body=b"x")
        gateway.rename(old, "container", "My Container")
        assert sorted(gateway.buckets()[old]) == ["My Container", "photos"]

        def back_up(name):
            indexes = sorted(each for each in repository.pieces if each.endswith(".json"))
            return offsite_buckets.copy(repository, indexes, login, {"project": old, "name": name})

        first = back_up("photos")
        assert len(first["settings"]) == 6, first["settings"]
        assert back_up("photos")["pieces"] == first["pieces"]
        s3.delete_object(**where, Key="gone")
        s3.put_object(**where, Key="empty", Body=b"no longer")
        repository.bytes_read = 0
        second = back_up("photos")
        assert repository.bytes_read < 20_000
        assert back_up("missing") is None
        for item in (second, back_up("My Container")):
            done = offsite_buckets.restore(repository, gateway, other, item, new)
            assert done == {"created": True, "objects": item["objects"], "refused": {}}
            expected = json.dumps(view(s3, item["name"]), sort_keys=True).replace(old, new).replace('"old"', '"new"')
            assert (got := json.dumps(view(offsite_gateway.client(other), item["name"]), sort_keys=True)) == expected, (
                got,
                expected,
            )
        assert offsite_buckets.restore(repository, gateway, login, first, old)["objects"] == 1
        assert s3.get_object(**where, Key="empty")["Body"].read() == b"no longer"
    assert gateway.admin("user", "info", f"--uid={old}${old}")["keys"] == []


def lock(ceph, _):
    with ceph.locked(POOL):
        waiting = subprocess.Popen([sys.argv[0], "release"], stderr=subprocess.PIPE, text=True)
        assert "another off-site backup" in waiting.stderr.readline()
    assert waiting.wait() == 0
    assert [own_snapshots(ceph, name) for name in ceph.names(POOL) if own_snapshots(ceph, name)] == []


if __name__ == "__main__":
    # The copies run it again, for each piece.
    sys.argv[0] = "/usr/local/sbin/fournines-offsite"
    with Ceph(SETTINGS) as connection:
        (store := Repository(SETTINGS)).load()
        globals()[sys.argv[1]](connection, store)
