"""Restores a bucket from a repository. It overwrites nothing, and shares nothing more widely than it last was.

    create -> lock, versioning, encryption -> deny reads -> objects -> ACL and policy

The bucket's own policy comes last, since it may deny uploads to the owner too.
"""

import json
from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import IO, Any

from fournines.services.backup.onhost.backup_space import HOME
from fournines.services.offsite.onhost.offsite_buckets import Index, digest, listing_of, notes_of, settings_of
from fournines.services.offsite.onhost.offsite_gateway import Gateway, errors, status_of
from fournines.services.offsite.onhost.offsite_objects import Header, put, read_tar
from fournines.services.offsite.onhost.offsite_plan import Item
from fournines.services.offsite.onhost.offsite_repository import Repository

ACCESS_SETTINGS = ("bucket_acl", "bucket_policy", "public_access_block")
_BEFORE_OBJECTS = ("bucket_versioning", "object_lock_configuration", "bucket_encryption")
_UNFINISHED = "FourninesRestoreUnfinished"


def entries(index: Index, *, last_good: bool) -> "dict[str, Sequence[Any]]":
    return (index.get("older", {}) if last_good else {}) | index["objects"]


def restore_objects(
    repository: Repository, wanted: "dict[str, Sequence[Any]]", consume: "Callable[[Header, IO[bytes]], None]"
) -> "dict[str, str]":
    """Passes on the objects of those entries. Returns key -> why that failed."""
    by_tar = defaultdict[str, set[str]](set)
    for key, entry in wanted.items():
        by_tar[entry[3]].add(key)
    failed: dict[str, str] = {}

    def unpack(tar: str, _piece: str, source: "IO[bytes]") -> None:
        failed.update(read_tar(source, by_tar[tar], consume))

    for tar, why in repository.read_chains({tar: [tar] for tar in by_tar}, unpack).items():
        failed |= dict.fromkeys(by_tar[tar], why)
    return failed


def with_access(header: Header, entry: "Sequence[Any]") -> Header:
    """The object's header with the grants and tags of that entry. An entry of format 1 has neither."""
    if len(entry) <= 4:
        return header
    private: dict[str, Any] = {"Owner": header["acl"]["Owner"], "Grants": []}
    return header | {"acl": notes_of(entry).get("acl", private), "tags": notes_of(entry).get("tags", [])}


def _create(s3: Any, gateway: Gateway, project: str, item: Item) -> None:
    lock = {"ObjectLockEnabledForBucket": True} if "object_lock_configuration" in item["settings"] else {}
    try:
        s3.create_bucket(Bucket=item["name"], **lock)
    except s3.exceptions.ClientError as error:
        if status_of(error)[1] != "InvalidBucketName":
            raise
        # Swift allows more names.
        valid = f"restoring-{digest(item['name'])}"
        s3.create_bucket(Bucket=valid, **lock)
        gateway.rename(project, valid, item["name"])


def _begin(s3: Any, bucket: str, settings: "dict[str, Any]") -> None:
    """Until its own policy is back, nobody reads an object by its ACL. The policy also marks it as unfinished."""
    for call in _BEFORE_OBJECTS:
        if call in settings:
            getattr(s3, f"put_{call}")(Bucket=bucket, **settings[call])
    reads = ["s3:GetObject", "s3:GetObjectVersion"]
    deny = {"Sid": _UNFINISHED, "Effect": "Deny", "Principal": "*", "Action": reads, "Resource": "arn:aws:s3:::*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [deny]}))


def _finish(s3: Any, bucket: str, settings: "dict[str, Any]") -> None:
    for call, arguments in settings.items():
        if call not in (*_BEFORE_OBJECTS, "bucket_policy", "public_access_block"):
            getattr(s3, f"put_{call}")(Bucket=bucket, **arguments)
    block = settings.get("public_access_block", {}).get("PublicAccessBlockConfiguration", {})
    if block:
        # It would refuse a public policy that was there before it.
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block | {"BlockPublicPolicy": False})
    if "bucket_policy" in settings:
        s3.put_bucket_policy(Bucket=bucket, **settings["bucket_policy"])
    else:
        s3.delete_bucket_policy(Bucket=bucket)
    if block.get("BlockPublicPolicy"):
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)


def _differs(listed: "Sequence[Any]", entry: "Sequence[Any]") -> bool:
    """An ETag is the data's MD5 only for a plain object in one part."""
    size = notes_of(entry).get("large", entry)[0]
    comparable = "large" not in notes_of(entry) and "-" not in listed[1] + entry[1]
    return listed[0] not in (size, entry[0]) or (comparable and listed[1] != entry[1])


def restore(
    repository: Repository,
    gateway: Gateway,
    s3: Any,
    item: Item,
    project: str,
    wanted: "dict[str, Sequence[Any]]",
    newest: "dict[str, Sequence[Any]]",
) -> Item:
    """Creates the bucket in that project if it is missing, and the objects that it lacks. `wanted`: their entries.
    `newest`: those of later recovery points.

    Returns whether it was `created`, its `created_at`, the number of `objects`, the `refused` ones, and the keys that
    were `kept` with other content."""
    bucket = item["name"]
    unfinished = HOME / f"offsite-bucket.{project}.{digest(bucket)}"

    def adapt(value: Any) -> Any:
        return json.loads(json.dumps(value).replace(item["project"], project))

    def upload(header: Header, data: "IO[bytes]") -> None:
        own = with_access(with_access(header, wanted[header["key"]]), newest.get(header["key"], ()))
        # The policy that it hid may have denied what an ACL grants.
        acl = own["acl"] | {"Grants": []} if item.get("hidden") else own["acl"]
        put(s3, bucket, own | {"acl": adapt(acl)}, data)

    settings = adapt(item["settings"])
    if item.get("hidden"):
        settings = {call: arguments for call, arguments in settings.items() if call not in ACCESS_SETTINGS}
    with errors():
        dates = {each["Name"]: each["CreationDate"].timestamp() for each in s3.list_buckets()["Buckets"]}
        if bucket not in dates:
            unfinished.touch()
            _create(s3, gateway, project, item)
        if unfinished.exists():
            _begin(s3, bucket, settings)
            unfinished.unlink()
        before = settings_of(s3, bucket)[0]
        existing = listing_of(s3, bucket)
        missing = {key: entry for key, entry in wanted.items() if key not in existing}
        refused = restore_objects(repository, missing, upload)
        ours = _UNFINISHED in before.get("bucket_policy", {}).get("Policy", "")
        if ours:
            _finish(s3, bucket, settings)
    return {
        "created": bucket not in dates,
        "created_at": dates.get(bucket),
        "objects": len(missing) - len(refused),
        "refused": refused,
        "kept": [key for key, entry in wanted.items() if key in existing and _differs(existing[key], entry)],
        "kept_settings": [] if ours else sorted(settings.keys() - before.keys()),
    }
