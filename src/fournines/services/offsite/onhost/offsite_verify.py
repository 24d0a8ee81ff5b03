"""Restores items to scratch space, and compares them with the originals. A result has an `error`, or `unknown` if the
original has changed or gone."""

import contextlib
import hashlib
from collections.abc import Sequence
from typing import IO, Any

from fournines.services.offsite.onhost import offsite_staging
from fournines.services.offsite.onhost.offsite_bucket_restore import restore_objects
from fournines.services.offsite.onhost.offsite_buckets import listing_of, notes_of
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_gateway import errors
from fournines.services.offsite.onhost.offsite_images import HEAD, allocated, end_of, live_snapshots
from fournines.services.offsite.onhost.offsite_objects import Header, fields_of, put
from fournines.services.offsite.onhost.offsite_plan import Item
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

SCRATCH = "fournines-scratch"
"""The prefix of the RBD images, and the bucket."""
TENANT = "fournines_scratch"
"""In RGW."""


def _difference(ceph: Ceph, item: Item, copy: offsite_staging.Place) -> str:
    with ceph.image(item["pool"], item["image"], read_only=True) as original, ceph.image(*copy, read_only=True) as own:
        if original is None:
            return "it is gone"
        if (last := end_of(item["pieces"][-1])) != HEAD:
            original.set_snap_by_id(last)
        if own.size() != original.size():
            return f"the copy has {own.size()} bytes, not {original.size()}"
        for offset, length in sorted({*allocated(original), *allocated(own)}):
            if original.read(offset, length) != own.read(offset, length):
                return f"the copy differs in the {length} bytes from {offset}"
    return ""


def images(ceph: Ceph, repository: Repository, items: "Sequence[Item]") -> "list[dict[str, Any]]":
    places = {(each["pool"], f"{SCRATCH}.{each['rbd_id']}"): each for each in items}
    failed = offsite_staging.stage(ceph, repository, places, snapshots=False)

    def compare(place: offsite_staging.Place, item: Item) -> "dict[str, Any]":
        try:
            error = _difference(ceph, item, place)
        except OffsiteError as raised:
            error = str(raised)
        finally:
            with contextlib.suppress(OffsiteError):
                offsite_staging.discard(ceph, *place)
        if not error:
            return {}
        return {"error": error} if end_of(item["pieces"][-1]) in live_snapshots(ceph, item) else {"unknown": True}

    return [{"error": failed[place]} if place in failed else compare(place, item) for place, item in places.items()]


def remove_scratch_images(ceph: Ceph, pools: "Sequence[str]") -> None:
    """Those of a killed run."""
    for pool in pools:
        with contextlib.suppress(OffsiteError):
            for name in ceph.names(pool):
                if name.startswith(f"{SCRATCH}."):
                    offsite_staging.discard(ceph, pool, name)


def _content(s3: Any, bucket: str, key: str) -> "tuple[str, dict[str, Any]]":
    response = s3.get_object(Bucket=bucket, Key=key)
    checksum = hashlib.sha256()
    with contextlib.closing(response["Body"]) as body:
        while data := body.read(1 << 20):
            checksum.update(data)
    return checksum.hexdigest(), fields_of(response)


def bucket(repository: Repository, owner: Any, scratch: Any, item: Item) -> "dict[str, Any]":
    """`owner` and `scratch`: S3 clients. Each object is deleted again at once, and gets no grants."""
    name = item["name"]
    entries = repository.read_json(item["pieces"][0])["objects"]
    different: list[str] = []

    def compare(header: Header, data: "IO[bytes]") -> None:
        key = header["key"]
        own = f"{item['id']}/{key}".encode()
        where = {"Bucket": SCRATCH, "Key": hashlib.sha256(own).hexdigest()}
        put(scratch, SCRATCH, header | {"key": where["Key"], "acl": {"Owner": {}, "Grants": []}}, data)
        try:
            restored = _content(scratch, SCRATCH, where["Key"])
        finally:
            scratch.delete_object(**where)
        # Its owner may have deleted or locked it since.
        with contextlib.suppress(owner.exceptions.ClientError):
            if _content(owner, name, key) != restored:
                different.append(key)

    def unchanged(key: str, listing: "dict[str, list[Any]]") -> bool:
        if listing.get(key) != entries[key][:3]:
            return False
        if "large" not in notes_of(entries[key]):
            return True
        head = owner.head_object(Bucket=name, Key=key)
        return [head["ContentLength"], head["ETag"]] == notes_of(entries[key])["large"]

    with errors():
        failed = restore_objects(repository, entries, compare)
        listing = listing_of(owner, name) if different else {}
        failed |= {key: "the copy differs" for key in different if unchanged(key, listing)}
    if failed:
        key, why = next(iter(failed.items()))
        return {"error": f"{len(failed)} of its objects do not restore, such as {key!r}: {why}"}
    return {}
