"""Runs inside the sandbox of test_offsite_engines.py, with the hosts' modules bundled. The argument names a check."""

import hashlib
import json
import random
import subprocess
import sys
import tarfile
import time
import urllib.request
from pathlib import Path

from fournines.services.offsite.onhost import (
    offsite_bucket_restore,
    offsite_buckets,
    offsite_gateway,
    offsite_images,
    offsite_objects,
    offsite_queue,
    offsite_staging,
    offsite_tasks,
    offsite_verify,
)
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_points import Points
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_restore import Restore
from fournines.services.offsite.onhost.offsite_store import Store
from fournines.services.offsite.onhost.offsite_tasks import Dispatcher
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
    (result,) = offsite_images.copy_batch(ceph, repository, [item])
    assert result is None or "error" not in result, result
    return result


def all_restored(ceph, repository, items):
    places = {(POOL, f"restored-{number}"): item for number, item in enumerate(items)}
    for error in offsite_staging.stage(ceph, repository, places, snapshots=True).values():
        raise OffsiteError(error)
    try:
        return [contents(ceph, name) for _, name in places]
    finally:
        for place in places:
            offsite_staging.discard(ceph, *place)


def restored(ceph, repository, item):
    return all_restored(ceph, repository, [item])[0]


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
        found = all_restored(ceph, repository, [item for item, _ in points])
        assert found == [expected for _, expected in points], (seed, history)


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
    assert offsite_verify.images(ceph, repository, [second]) == [{}]
    (wrong,) = offsite_verify.images(ceph, repository, [second | {"pieces": second["pieces"][1:]}])
    assert wrong["error"].startswith("the copy differs"), wrong
    repository.bytes_sent = 0
    renewed = copy(ceph, repository, fix(ceph, "large") | {"renew": True})
    assert len(renewed["pieces"]) == 1
    assert restored(ceph, repository, renewed) == contents(ceph, "large")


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
            assert "restored-0" not in ceph.names(POOL)
        client.put_object(**pack, Body=data)
        assert restored(ceph, repository, item) == contents(ceph, "damaged")

        # A repair shortens a piece, whether it is in a bundle or not.
        create(ceph, "streamed", 40 * MIB, random.Random(4).randbytes(40 * MIB))
        before = packs()
        streamed = copy(ceph, repository, fix(ceph, "streamed"))
        for key in (pack["Key"], max(packs().keys() - before.keys(), key=packs().get)):
            client.delete_object(Bucket=where["bucket"], Key=key)
    repository.restic.run("repair", "index")
    repository.restic.run("repair", "snapshots", "--forget")
    assert not {*item["pieces"], *streamed["pieces"]} & repository.load().pieces.keys()
    for name in ("damaged", "streamed"):
        assert restored(ceph, repository, copy(ceph, repository, fix(ceph, name))) == contents(ceph, name)


def tags_and_expiry(ceph, repository):
    """`restic tag` and `restic copy` give a snapshot another ID, and set its `original`, as a repair does."""
    for name in ("stays", "expires"):
        create(ceph, name, MIB, name.encode())
    stays, expires = offsite_images.copy_batch(ceph, repository, [fix(ceph, "stays"), fix(ceph, "expires")])
    repository.restic.run("tag", "--add=audited")
    assert restored(ceph, repository.load(), expires) == contents(ceph, "expires")
    repository.retain(lambda name: name in stays["pieces"])
    assert [*repository.load().pieces] == stays["pieces"]
    assert restored(ceph, repository, stays) == contents(ceph, "stays")
    repository.restic.run("check", "--read-data")


def workers(ceph, _):
    """A worker takes the batches that the job has no time for."""
    Store(SETTINGS).create([1])
    items = []
    for number in range(8):
        create(ceph, f"shared-{number}", MIB, bytes([number + 1]) * 9)
        items.append(fix(ceph, f"shared-{number}"))
    tasks = [{"do": "copy", "repository": number % 2, "items": [item]} for number, item in enumerate(items)]
    worker = subprocess.Popen([sys.argv[0], "work"])
    own = []
    with offsite_queue.opened(ceph, "backup") as queue:

        def slowly(task):
            """Until the worker has done the others."""
            own.append(task)
            deadline = time.monotonic() + 200
            while not all(queue._result(queue.current()["run"], number) for number in range(1, 8)):
                assert time.monotonic() < deadline
                time.sleep(1)
            return offsite_tasks.perform(SETTINGS, ceph, task)

        try:
            results = queue.run("copies", [each | {"hosts": 2} for each in tasks], slowly, 1)
            assert (len(own), queue.ready(["s1", "s2"])) == (1, 1)
        finally:
            worker.kill()
        copies = [each["results"][0] | {"repository": number % 2} for number, each in enumerate(results)]
        verified = Dispatcher(SETTINGS, ceph, queue).on_items("tests", "verify", copies)
    assert [result for _, result in verified] == [{}] * 8
    assert ceph.pools()[POOL]["free"] > 0


def view(s3, bucket):
    found = {"": offsite_buckets.settings_of(s3, bucket)[0]}
    for key in offsite_buckets.listing_of(s3, bucket):
        where = {"Bucket": bucket, "Key": key}
        got, grants = s3.get_object(**where), s3.get_object_acl(**where)["Grants"]
        found[key] = hashlib.sha256(got["Body"].read()).hexdigest(), got["ContentType"], got["Metadata"]
        found[key] += (sorted(it["Permission"] for it in grants), s3.get_object_tagging(**where)["TagSet"])
    return found


def copy_bucket(repository, login, project, name):
    item = {"kind": "bucket", "id": f"{project}/{name}", "project": project, "name": name}
    (result,) = offsite_buckets.copy_batch(repository, login, [item])
    assert result is None or "pieces" in result, result
    return result


def restore_bucket(repository, login, item, project):
    gateway = offsite_gateway.Gateway(SETTINGS, Ceph(SETTINGS).login)
    wanted = repository.read_json(item["pieces"][0])["objects"]
    return offsite_bucket_restore.restore(repository, gateway, offsite_gateway.client(login), item, project, wanted, {})


def swift_client(gateway, project):
    user = f"{project}${project}:swift"
    created = gateway.admin("subuser", "create", f"--uid={project}${project}", "--subuser=swift", "--access=full")
    login = {"X-Auth-User": user, "X-Auth-Key": created["swift_keys"][0]["secret_key"]}
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    found = opener.open(urllib.request.Request(f"{SETTINGS['gateway']['url']}/auth/1.0", headers=login)).headers

    def call(method, path, data=None, **headers):
        sent = {name.replace("_", "-"): value.encode() for name, value in headers.items()}
        sent["X-Auth-Token"] = found["X-Auth-Token"]
        return opener.open(urllib.request.Request(found["X-Storage-Url"] + path, data, sent, method=method))

    return call


def odd_objects(ceph, repository):
    """What only Swift can store, what no listing shows, and a policy against uploads."""
    gateway = offsite_gateway.Gateway(SETTINGS, ceph.login)
    old = "c" * 32
    new = "d" * 32
    for project in (old, new):
        gateway.ensure_user(project, project)
    swift = swift_client(gateway, old)
    titles = ["café", "漢字\u3000と\u00a0空白", "two  spaces", "à"]
    segments = [random.Random(number).randbytes(2 * MIB) for number in range(3)]
    with gateway.owner(old) as (login, _), gateway.owner(new) as (other, _):
        s3 = offsite_gateway.client(login)
        for container in ("odd", "segments"):
            swift("PUT", f"/{container}")
        for number, title in enumerate(titles):
            swift("PUT", f"/odd/{number}", b"x", X_Object_Meta_Title=title, Content_Disposition=f"inline; a={title}")
        swift("PUT", "/odd/multipart", segments[0], X_Object_Meta_Title="café")
        for number in (0, 1):
            swift("PUT", f"/segments/{number}", segments[number])
        swift("PUT", "/odd/dynamic", b"", X_Object_Manifest="segments/")
        swift(
            "PUT",
            "/odd/static?multipart-manifest=put",
            json.dumps([{"path": "segments/0"}, {"path": "segments/1"}]).encode(),
        )
        s3.put_object(Bucket="odd", Key="closed", Body=b"x", ACL="public-read")
        deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::odd/*"}
        s3.put_bucket_policy(Bucket="odd", Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))
        copy_bucket(repository, login, old, "odd")
        s3.put_object_acl(Bucket="odd", Key="closed", ACL="private")
        swift("PUT", "/segments/2", segments[2])
        item = copy_bucket(repository, login, old, "odd")
        done = restore_bucket(repository, other, item, new)
        assert (done["objects"], done["refused"]) == (8, {}), done
        copies = offsite_gateway.client(other)
        assert "s3:PutObject" in copies.get_bucket_policy(Bucket="odd")["Policy"]
        assert len(copies.get_object_acl(Bucket="odd", Key="closed")["Grants"]) == 1
    swift = swift_client(gateway, new)
    for name, title in (*enumerate(titles), ("multipart", "café")):
        headers = swift("HEAD", f"/odd/{name}").headers
        assert headers["X-Object-Meta-Title"].encode("latin-1").decode() == title
        assert name == "multipart" or headers["Content-Disposition"].encode("latin-1").decode() == f"inline; a={title}"
    assert swift("GET", "/odd/dynamic").read() == b"".join(segments)
    assert swift("GET", "/odd/static").read() == b"".join(segments[:2])


def locked_objects(ceph, repository):
    """RGW answers 400 both for a customer's own key and for one that it cannot fetch."""
    gateway = offsite_gateway.Gateway(SETTINGS, ceph.login)
    project = "e" * 32
    gateway.ensure_user(project, project)
    with gateway.owner(project) as (login, _):
        s3 = offsite_gateway.client(login)
        s3.create_bucket(Bucket="locked")
        s3.put_object(Bucket="locked", Key="own", Body=b"x", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
        s3.put_object(Bucket="locked", Key="kms", Body=b"x", ServerSideEncryption="aws:kms", SSEKMSKeyId="key")
        # This one gets no token for Barbican. The client's retries wait for it.
        url = SETTINGS["gateway"]["url"].replace(":7490", ":7491")
        frontend = f"--rgw_frontends=beast endpoint={url.removeprefix('http://')}"
        argv = ["radosgw", "-f", "--name=client.admin", frontend, "--rgw_crypt_s3_kms_backend=barbican"]
        with subprocess.Popen(argv) as cut_off:
            try:
                found = copy_bucket(repository, login | {"endpoint_url": url}, project, "locked")["unreadable"]
            finally:
                cut_off.kill()
    assert found == {"own": offsite_objects.LOCKED, "kms": f"{offsite_objects.NO_KEY}key"}, found


def format_1(ceph, _):
    """The store of tests/formats/25ea30bf."""
    settings = SETTINGS | {"s3": SETTINGS["s3"] | {"prefix": "released/"}}
    with Points(settings)._store._client() as client, tarfile.open("/srv/offsite.tar.xz") as tar:
        for member in tar:
            client.put_object(
                Bucket=settings["s3"]["bucket"], Key=f"released/{member.name}", Body=tar.extractfile(member).read()
            )
    expected = json.loads(Path("/srv/offsite.json").read_text())
    (point,) = Points(settings).all()
    restore = Restore(settings, {"point": point["name"], "whole": True})
    results = [*restore.import_images().values(), *restore.import_buckets().values()]
    assert not [each for each in results if each.get("error") or each.get("refused")], results
    found = {name: [*contents(ceph, name).items()] for name in expected["images"]}
    with offsite_gateway.Gateway(settings, ceph.login).owner(expected["project"]) as (login, _):
        objects = view(offsite_gateway.client(login), "released")
    assert json.loads(json.dumps([found, objects])) == [expected["images"], expected["bucket"]], (found, objects)


def buckets(ceph, repository):
    gateway, choice, (old, new) = offsite_gateway.Gateway(SETTINGS, ceph.login), random.Random(3), ("a" * 32, "b" * 32)
    gateway.ensure_user(old, "old")
    gateway.ensure_user(new, "new")
    gateway.set_quota(new, {"max_size": 1 << 30, "max_objects": -1})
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
            return copy_bucket(repository, login, old, name)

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
            done = restore_bucket(repository, other, item, new)
            assert (done["created"], done["objects"], done["refused"]) == (True, item["objects"], {}), done
            expected = json.dumps(view(s3, item["name"]), sort_keys=True).replace(old, new).replace('"old"', '"new"')
            assert (got := json.dumps(view(offsite_gateway.client(other), item["name"]), sort_keys=True)) == expected, (
                got,
                expected,
            )
        done = restore_bucket(repository, login, first, old)
        assert (done["objects"], done["kept"]) == (1, ["empty"]), done
        assert second["not_copied"] == ["its objects' old versions are not copied"]
        s3.create_bucket(Bucket=offsite_verify.SCRATCH)
        assert offsite_verify.bucket(repository, s3, s3, second) == {}
        assert gateway.sizes()[f"{old}/photos"] > 20 * MIB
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
        globals()[sys.argv[1]](connection, Repository(SETTINGS).load())
