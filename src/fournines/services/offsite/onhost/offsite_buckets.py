"""Copies buckets to the repository, and back.

A bucket has tar files with objects, and an index: `objects` (key -> size, ETag, time, tar file) and `tars` (name ->
bytes of objects, time).
"""

import hashlib
import json
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from fournines.services.backup.onhost.backup_space import HOME
from fournines.services.offsite.onhost.offsite_catalog import Item
from fournines.services.offsite.onhost.offsite_gateway import Gateway, client, errors, status_of
from fournines.services.offsite.onhost.offsite_objects import REQUEST, RESULT, read_tar
from fournines.services.offsite.onhost.offsite_repository import OffsiteError, Repository
from fournines.services.offsite.onhost.offsite_rule import current

_TAR_BYTES, _TAR_OBJECTS = 16 << 30, 100_000
"""A failure loses at most one tar file."""
_SETTINGS = {
    "bucket_versioning": "VersioningConfiguration",
    "object_lock_configuration": "",
    "bucket_acl": "AccessControlPolicy",
    "bucket_cors": "CORSConfiguration",
    "bucket_lifecycle_configuration": "LifecycleConfiguration",
    "bucket_tagging": "Tagging",
    "bucket_encryption": "",
    "bucket_policy": "",
    "public_access_block": "",
}
"""The suffix of S3's get and put calls -> the put's argument for the get's response; "" if they have the same keys."""


def _settings(s3: Any, bucket: str) -> "dict[str, Any]":
    found: dict[str, Any] = {}
    for name, argument in _SETTINGS.items():
        try:
            response = getattr(s3, f"get_{name}")(Bucket=bucket)
        except s3.exceptions.ClientError as error:
            if status_of(error)[0] in (403, 404):
                continue
            raise
        value = {key: it for key, it in response.items() if key not in ("ResponseMetadata", "MFADelete") and it}
        if value:
            found[name] = json.loads(json.dumps({argument: value} if argument else value, default=str))
    return found


def _listing(s3: Any, bucket: str) -> "dict[str, list[Any]]":
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    objects = (each for page in pages for each in page.get("Contents", ()))
    return {each["Key"]: [each["Size"], each["ETag"], each["LastModified"].timestamp()] for each in objects}


def _batches(sizes: "dict[str, int]") -> "Iterator[dict[str, int]]":
    batch, total = dict[str, int](), 0
    for key, size in sizes.items():
        batch[key], total = size, total + size
        if total >= _TAR_BYTES or len(batch) >= _TAR_OBJECTS:
            yield batch
            batch, total = {}, 0
    if batch:
        yield batch


def copy(repository: Repository, stored: "list[str]", login: "dict[str, str]", item: Item) -> "Item | None":
    """The item with its `settings`, `pieces` (the index first) and `unreadable` keys. None if it was deleted meanwhile.

    `stored`: the repository's indexes, sorted."""
    bucket, s3 = item["name"], client(login)
    prefix = f"s3.{item['project']}.{_digest(bucket)}."
    with errors(bucket):
        try:
            listing, settings = _listing(s3, bucket), _settings(s3, bucket)
        except s3.exceptions.ClientError as error:
            status, code = status_of(error)
            if code == "NoSuchBucket":
                return None
            if code != "AccessDenied" and status not in (400, 405):
                raise
            return item | {"skipped": f"its policy or its name keeps its owner from listing it by S3: {code}"}
    name = next((each for each in reversed(stored) if each.startswith(prefix)), "")
    index: dict[str, Any] = {"objects": {}, "tars": {}}
    try:
        index = repository.read_json(name)
    except OffsiteError:
        name = ""
    tars = {tar: each for tar, each in index["tars"].items() if tar in repository.pieces}
    objects, unreadable = current(listing, index["objects"], tars, time.time()), dict[str, str]()

    def save() -> str:
        used = {each[3] for each in objects.values()}
        repository.add_json(
            new := f"{prefix}{time.time_ns()}.json", {"objects": objects, "tars": {it: tars[it] for it in used}}
        )
        return new

    name = name if objects == index["objects"] else ""
    for batch in _batches({key: each[0] for key, each in listing.items() if key not in objects}):
        with tempfile.TemporaryDirectory(dir="/run") as folder:
            Path(folder, REQUEST).write_text(json.dumps([login, bucket, batch]))
            repository.add(tar := f"{prefix}{time.time_ns()}.tar", (sys.argv[0], "export-objects", folder))
            lacking = json.loads(Path(folder, RESULT).read_text())
        unreadable |= {key: why for key, why in lacking.items() if why}
        tars[tar] = [sum(size for key, size in batch.items() if key not in lacking), time.time()]
        objects |= {key: [*listing[key], tar] for key in batch if key not in lacking}
        name = save()
    pieces = [name or save(), *sorted({each[3] for each in objects.values()})]
    totals = {"objects": len(objects), "bytes": sum(each[0] for each in objects.values())}
    return item | totals | {"settings": settings, "pieces": pieces, "unreadable": unreadable}


def _create(s3: Any, gateway: Gateway, project: str, item: Item) -> None:
    lock = {"ObjectLockEnabledForBucket": True} if "object_lock_configuration" in item["settings"] else {}
    try:
        s3.create_bucket(Bucket=item["name"], **lock)
    except s3.exceptions.ClientError as error:
        if status_of(error)[1] != "InvalidBucketName":
            raise
        # Swift allows more names.
        s3.create_bucket(Bucket=(valid := f"restoring-{_digest(item['name'])}"), **lock)
        gateway.rename(project, valid, item["name"])


def _digest(bucket: str) -> str:
    return hashlib.sha256(bucket.encode()).hexdigest()[:16]


def restore(repository: Repository, gateway: Gateway, login: "dict[str, str]", item: Item, project: str) -> Item:
    """Creates the bucket in that project if it is missing, and the objects that it lacks. Overwrites nothing.

    Returns `created`, the number of `objects`, and the `refused` ones."""
    bucket, s3, refused = item["name"], client(login), dict[str, str]()
    unfinished = HOME / f"offsite-bucket.{project}.{_digest(bucket)}"

    def adapt(value: Any) -> Any:
        return json.loads(json.dumps(value).replace(item["project"], project))

    with errors(bucket):
        if created := bucket not in {each["Name"] for each in s3.list_buckets()["Buckets"]}:
            unfinished.touch()
            _create(s3, gateway, project, item)
        if unfinished.exists():
            for call, arguments in adapt(item["settings"]).items():
                getattr(s3, f"put_{call}")(Bucket=bucket, **arguments)
            unfinished.unlink()
        existing, wanted = _listing(s3, bucket), defaultdict[str, set[str]](set)
        for key, entry in repository.read_json(item["pieces"][0])["objects"].items():
            if key not in existing:
                wanted[entry[3]].add(key)
        for tar, keys in wanted.items():
            with repository.read(tar) as source:
                refused |= read_tar(s3, bucket, source, keys, adapt)
    return {"created": created, "objects": sum(map(len, wanted.values())) - len(refused), "refused": refused}
