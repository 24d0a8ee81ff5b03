"""Copies buckets to a repository, each as an index and tar files; see docs/recover/offsite-format.md."""

import hashlib
import json
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO, Any

from fournines.services.offsite.onhost.offsite_bundle import PIECE_BYTES, Bundle, bundling
from fournines.services.offsite.onhost.offsite_gateway import CONNECTIONS, client, errors, status_of
from fournines.services.offsite.onhost.offsite_objects import (
    GONE,
    REQUEST,
    RESULT,
    access,
    is_shared,
    why_unreadable,
    write_tar,
)
from fournines.services.offsite.onhost.offsite_plan import Item
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_rule import current, cycle_start

Index = dict[str, Any]
_TAR_BYTES = 16 << 30
"""A failure loses at most one tar file."""
_TAR_OBJECTS = 100_000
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


def digest(bucket: str) -> str:
    return hashlib.sha256(bucket.encode()).hexdigest()[:16]


def prefix_of(item: Item) -> str:
    return f"s3.{item['project']}.{digest(item['name'])}."


def settings_of(s3: Any, bucket: str) -> "tuple[dict[str, Any], list[str]]":
    """The arguments of each put call, and the settings that the bucket's policy hides."""
    found: dict[str, Any] = {}
    hidden: list[str] = []
    for name, argument in _SETTINGS.items():
        try:
            response = getattr(s3, f"get_{name}")(Bucket=bucket)
        except s3.exceptions.ClientError as error:
            if status_of(error)[1] == "AccessDenied":
                hidden.append(name)
            elif status_of(error)[0] != 404:
                raise
            continue
        value = {key: it for key, it in response.items() if key not in ("ResponseMetadata", "MFADelete") and it}
        if value:
            found[name] = json.loads(json.dumps({argument: value} if argument else value, default=str))
    return found, hidden


def listing_of(s3: Any, bucket: str) -> "dict[str, list[Any]]":
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
    objects = (each for page in pages for each in page.get("Contents", ()))
    return {each["Key"]: [each["Size"], each["ETag"], each["LastModified"].timestamp()] for each in objects}


def _not_copied(s3: Any, bucket: str, settings: "dict[str, Any]", hidden: "Sequence[str]") -> "list[str]":
    found = [f"its policy hides these settings: {', '.join(hidden)}"] if hidden else []
    if "object_lock_configuration" in settings:
        found.append("its objects' retention dates and legal holds are not copied")
    if "bucket_versioning" in settings:
        pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
        try:
            if any(not each["IsLatest"] for page in pages for each in page.get("Versions", ())):
                found.append("its objects' old versions are not copied")
        except s3.exceptions.ClientError as error:
            if status_of(error)[1] != "AccessDenied":
                raise
            found.append("its objects' old versions, if any, are not copied")
    return found


def _batches(sizes: "dict[str, int]") -> "Iterator[dict[str, int]]":
    batch: dict[str, int] = {}
    total = 0
    for key, size in sizes.items():
        batch[key] = size
        total += size
        if total >= _TAR_BYTES or len(batch) >= _TAR_OBJECTS:
            yield batch
            batch = {}
            total = 0
    if batch:
        yield batch


def notes_of(entry: "Sequence[Any]") -> "dict[str, Any]":
    return entry[4] if len(entry) > 4 else {}


def _refreshed(s3: Any, bucket: str, key: str, entry: "Sequence[Any]", by_tags: bool) -> "list[Any] | None":
    """The entry with today's grants and tags, which no listing shows. None if the object must be read again."""
    notes = dict(notes_of(entry))
    try:
        if "large" in notes:
            # Its segments change without it.
            head = s3.head_object(Bucket=bucket, Key=key)
            if [head["ContentLength"], head["ETag"]] != notes["large"]:
                return None
        if "acl" in notes or by_tags:
            found = access(s3, bucket, key, tags=by_tags)
            notes.pop("acl", None)
            if is_shared(found["acl"]):
                notes["acl"] = found["acl"]
            if by_tags:
                notes["tags"] = found["tags"]
    except s3.exceptions.ClientError as error:
        if status_of(error)[0] != 404:
            why_unreadable(s3, bucket, key, error)
        return None
    return [*entry[:4], notes]


class _Copy:
    """One bucket."""

    def __init__(self, bundle: Bundle, login: "dict[str, str]", s3: Any, item: Item, index: Index) -> None:
        self._bundle = bundle
        self._login = login
        self._s3 = s3
        self._item = item
        self._bucket: str = item["name"]
        stored = bundle.repository.pieces
        self._tars = {tar: each for tar, each in index.get("tars", {}).items() if tar in stored}
        known = index.get("older", {}) | index.get("objects", {})
        self._known = {key: entry for key, entry in known.items() if entry[3] in self._tars}
        self._objects: dict[str, Sequence[Any]] = {}
        self._older: dict[str, Sequence[Any]] = {}
        """The last good copy of each object that changed and cannot be read."""
        self._lacking: dict[str, str] = {}

    def _index(self) -> Index:
        used = {each[3] for each in (*self._objects.values(), *self._older.values())}
        return {"objects": self._objects, "older": self._older, "tars": {it: self._tars[it] for it in sorted(used)}}

    def _save(self) -> str:
        name = f"{prefix_of(self._item)}{time.time_ns()}.json"
        data = json.dumps(self._index()).encode()
        if len(data) > PIECE_BYTES:
            self._bundle.flush()
            self._bundle.repository.add_json(name, self._index())
        else:
            self._bundle.add_bytes(name, data)
        return name

    def _reusable(self, listing: "dict[str, list[Any]]", settings: "dict[str, Any]") -> "dict[str, Sequence[Any]]":
        # An entry without notes is of format 1, which does not say whether the object is shared.
        known = {key: entry for key, entry in self._known.items() if len(entry) > 4 and not self._item.get("distrust")}
        found = current(listing, known, self._tars, time.time())
        by_tags = "ExistingObjectTag" in settings.get("bucket_policy", {}).get("Policy", "")
        doubtful = [key for key, entry in found.items() if by_tags or {"acl", "large"} & notes_of(entry).keys()]

        def refresh(key: str) -> "list[Any] | None":
            return _refreshed(self._s3, self._bucket, key, found[key], by_tags)

        with ThreadPoolExecutor(CONNECTIONS) as threads:
            updated = found | dict(zip(doubtful, threads.map(refresh, doubtful), strict=True))
        return {key: entry for key, entry in updated.items() if entry}

    def _store(self, tar: str, sizes: "dict[str, int]") -> "dict[str, Any]":
        """The result of `write_tar`."""
        with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
            Path(folder, REQUEST).write_text(json.dumps([self._login, self._bucket, sizes]))
            command = (sys.argv[0], "export-objects", folder)

            def write(output: "IO[bytes]") -> None:
                Path(folder, RESULT).write_text(json.dumps(write_tar(self._s3, self._bucket, sizes, output)))

            if sum(sizes.values()) > PIECE_BYTES:
                self._bundle.repository.add(tar, command)
            else:
                self._bundle.add(tar, write, command)
            return json.loads(Path(folder, RESULT).read_text())

    def _read(self, listing: "dict[str, list[Any]]", sizes: "dict[str, int]") -> None:
        tar = f"{prefix_of(self._item)}{time.time_ns()}.tar"
        result = self._store(tar, sizes)
        copied = [key for key in sizes if key not in result["lacking"]]
        day = cycle_start(self._item["id"] + next(iter(sizes)), time.time())
        self._tars[tar] = [sum(sizes[key] for key in copied), day]
        for key in copied:
            self._objects[key] = [*listing[key], tar, result["notes"].get(key, {})]
            self._older.pop(key, None)
        for key, why in result["lacking"].items():
            if why == GONE:
                self._older.pop(key, None)
            else:
                self._lacking[key] = why

    def run(self, name: str, index: Index) -> "Item | None":
        """`name`: that of the previous index. None if the bucket is absent."""
        try:
            listing = listing_of(self._s3, self._bucket)
            settings, hidden = settings_of(self._s3, self._bucket)
        except self._s3.exceptions.ClientError as error:
            status, code = status_of(error)
            if code == "NoSuchBucket":
                return None
            if code != "AccessDenied" and status not in (400, 405):
                raise
            return {"skipped": f"its policy or its name keeps its owner from listing it by S3: {code}"}
        self._objects = self._reusable(listing, settings)
        self._older = {key: it for key, it in self._known.items() if key in listing and key not in self._objects}
        for number, batch in enumerate(
            _batches({key: it[0] for key, it in listing.items() if key not in self._objects})
        ):
            if number:
                # A killed backup continues from here.
                self._save()
                self._bundle.flush()
            self._read(listing, batch)
        final = self._index()
        sizes = [notes_of(each).get("large", each)[0] for each in self._objects.values()]
        return {key: value for key, value in self._item.items() if key != "distrust"} | {
            "objects": len(sizes),
            "bytes": sum(sizes),
            "settings": settings,
            "hidden": hidden,
            "pieces": [name if final == index else self._save(), *final["tars"]],
            "unreadable": self._lacking,
            "not_copied": _not_copied(self._s3, self._bucket, settings, hidden),
        }


def read_indexes(repository: Repository, names: "Sequence[str]") -> "tuple[dict[str, Index], dict[str, str]]":
    """The indexes and the errors, by name."""
    found: dict[str, Index] = {}

    def keep(name: str, _piece: str, data: "IO[bytes]") -> None:
        found[name] = json.load(data)

    failed = repository.read_chains({name: [name] for name in names}, keep)
    return {name: index for name, index in found.items() if name not in failed}, failed


def copy_batch(repository: Repository, login: "dict[str, str]", items: "Sequence[Item]") -> "list[Item | None]":
    """For each bucket of one project: the manifest's item, an `error`, why it is `skipped`, or None if it is absent."""
    s3 = client(login)
    stored = sorted(name for name in [*repository.pieces] if name.endswith(".json"))
    names = [next((it for it in reversed(stored) if it.startswith(prefix_of(item))), "") for item in items]
    indexes, _ = read_indexes(repository, [*filter(None, names)])
    results: list[Item | None] = []
    lost = ""
    with bundling(repository) as bundle:
        for item, name in zip(items, names, strict=True):
            index = indexes.pop(name, {})
            try:
                with errors():
                    results.append(_Copy(bundle, login, s3, item, index).run(name, index))
            except OffsiteError as error:
                results.append({"error": str(error)})
        try:
            bundle.flush()
        except OffsiteError as error:
            lost = f": {error}"

    def finish(result: "Item | None") -> "Item | None":
        if result is None or "pieces" not in result:
            return result
        try:
            return result | {"stored": repository.size(result["pieces"])}
        except OffsiteError as error:
            return {"error": f"{error}{lost}"}

    return [*map(finish, results)]
