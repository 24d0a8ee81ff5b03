"""Objects as the members of a tar file. A member is named by its number; its PAX header has the key and metadata."""

import io
import json
import sys
import tarfile
from collections.abc import Callable, Collection
from concurrent.futures import Future, ThreadPoolExecutor
from itertools import groupby, islice
from pathlib import Path
from typing import IO, Any

from fournines.services.offsite.onhost.offsite_gateway import CONNECTIONS, client, errors, status_of
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

REQUEST = "request.json"
RESULT = "result.json"
GONE = "gone"
LOCKED = "its owner's key or policy locks it"
NO_KEY = "the gateway cannot get its key: "
"""Followed by the ID of a Barbican secret."""
Header = dict[str, Any]
_HEADER = "comment"
"""The PAX keyword that tar ignores."""
_SMALL = 1 << 20
"""Objects up to this size are transferred concurrently, through memory."""
_FIELDS = (
    *("ContentType", "ContentEncoding", "ContentLanguage", "ContentDisposition", "CacheControl", "Metadata"),
    *("ServerSideEncryption", "SSEKMSKeyId", "WebsiteRedirectLocation"),
)


def access(s3: Any, bucket: str, key: str, *, tags: bool) -> Header:
    """What decides who may read the object, besides its bucket: `acl` and `tags`."""
    acl = s3.get_object_acl(Bucket=bucket, Key=key)
    found: list[Any] = s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"] if tags else []
    return {"acl": {"Owner": acl["Owner"], "Grants": acl["Grants"]}, "tags": found}


def is_shared(acl: "dict[str, Any]") -> bool:
    return any(each["Grantee"].get("ID") != acl["Owner"].get("ID") for each in acl["Grants"])


def fields_of(response: "dict[str, Any]") -> "dict[str, Any]":
    return {name: response[name] for name in _FIELDS if response.get(name)}


def why_unreadable(s3: Any, bucket: str, key: str, error: Any) -> str:
    """GONE, LOCKED, NO_KEY with its ID, or another reason. Raises the error if it is not about this object."""
    status, code = status_of(error)
    message = error.response.get("Error", {}).get("Message") or ""
    if code == "NoSuchBucket":
        return GONE
    if code == "NoSuchKey":
        listed = s3.list_objects_v2(Bucket=bucket, Prefix=key, MaxKeys=1).get("Contents", ())
        return "it is listed, but its data is missing" if [each["Key"] for each in listed] == [key] else GONE
    if status == 400 and "kms-keyid: " in message:
        return NO_KEY + message.rpartition("kms-keyid: ")[2]
    if code == "AccessDenied" or (status == 400 and "Customer provided keys" in message):
        return LOCKED
    if status == 400:
        return f"{code}: {message}"
    raise error


def _get(s3: Any, bucket: str, key: str) -> "tuple[Header, Any] | str":
    """(header, response), or what `why_unreadable` says."""
    try:
        response = s3.get_object(Bucket=bucket, Key=key)
        try:
            own = access(s3, bucket, key, tags=bool(response.get("TagCount")))
        except BaseException:
            response["Body"].close()
            raise
    except s3.exceptions.ClientError as error:
        return why_unreadable(s3, bucket, key, error)
    return {"key": key, "fields": fields_of(response), **own}, response


def write_tar(s3: Any, bucket: str, sizes: "dict[str, int]", output: "IO[bytes]") -> "dict[str, Any]":
    """Returns `lacking` (key -> reason) and `notes` (key -> what the bucket's index records besides the listing)."""
    lacking: dict[str, str] = {}
    notes: dict[str, dict[str, Any]] = {}

    def prefetch(key: str) -> Any:
        """None for a large object, such as Swift lists with its manifest's size. RGW would close a waiting response."""
        if sizes[key] > _SMALL:
            return None
        found = _get(s3, bucket, key)
        if not isinstance(found, str):
            response = found[1]
            if response["ContentLength"] > _SMALL:
                response["Body"].close()
                return None
            response["Body"] = io.BytesIO(response["Body"].read())
        return found

    def add(tar: tarfile.TarFile, key: str, header: Header, response: Any) -> None:
        member = tarfile.TarInfo(str(tar.offset))
        member.size = response["ContentLength"]
        member.pax_headers = {_HEADER: json.dumps(header)}
        try:
            tar.addfile(member, response["Body"])
        finally:
            response["Body"].close()
        own = {"acl": header["acl"]} if is_shared(header["acl"]) else {}
        if header["tags"]:
            own["tags"] = header["tags"]
        # An empty object may be a manifest whose segments come later.
        if member.size != sizes[key] or not member.size:
            own["large"] = [member.size, response["ETag"]]
        if own:
            notes[key] = own

    with tarfile.open(fileobj=output, mode="w|", bufsize=_SMALL) as tar, ThreadPoolExecutor(CONNECTIONS) as threads:
        for _, keys in groupby(sizes, lambda key: sizes[key] <= _SMALL):
            while batch := [*islice(keys, 4 * CONNECTIONS)]:
                for key, fetched in zip(batch, threads.map(prefetch, batch), strict=True):
                    found = fetched or _get(s3, bucket, key)
                    if isinstance(found, str):
                        lacking[key] = found
                    else:
                        add(tar, key, *found)
    return {"lacking": lacking, "notes": notes}


def export(folder: Path, output: "IO[bytes]") -> None:
    """Writes the tar file for the folder's REQUEST, and its RESULT."""
    login, bucket, sizes = json.loads((folder / REQUEST).read_text())
    with errors():
        (folder / RESULT).write_text(json.dumps(write_tar(client(login), bucket, sizes, output)))


def _as_sent(value: Any) -> Any:
    """Python reads a header's bytes as Latin-1, and botocore sends text as UTF-8. RGW stores only UTF-8."""
    if isinstance(value, str):
        return value.encode("latin-1").decode(errors="replace")
    return {name: _as_sent(each) for name, each in value.items()}


def put(s3: Any, bucket: str, header: Header, data: "IO[bytes]") -> None:
    where = {"Bucket": bucket, "Key": header["key"]}
    fields = _as_sent(header["fields"])
    if header["size"] <= _SMALL:
        s3.put_object(**where, Body=data.read(), **fields)
    else:
        # The default parts of 8 MiB would end at 80 GiB.
        size = max(8 << 20, header["size"] // 9000)
        parts = sys.modules["boto3.s3.transfer"].TransferConfig(multipart_chunksize=size)
        s3.upload_fileobj(data, bucket, header["key"], ExtraArgs=fields, Config=parts)
    if header["tags"]:
        s3.put_object_tagging(**where, Tagging={"TagSet": header["tags"]})
    if is_shared(header["acl"]):
        s3.put_object_acl(**where, AccessControlPolicy=header["acl"])


class _Forward(io.RawIOBase):
    """A member of a streamed tar file, which claims to be seekable."""

    def __init__(self, member: "IO[bytes]") -> None:
        self.read = member.read

    def readable(self) -> bool:
        return True


def read_tar(
    source: "IO[bytes]", wanted: "Collection[str]", consume: "Callable[[Header, IO[bytes]], None]"
) -> "dict[str, str]":
    """Passes on the wanted keys, the small objects concurrently. Returns key -> why that failed."""
    failed = dict.fromkeys(wanted, "its tar file lacks it")
    pending: list[Future[None]] = []

    def attempt(header: Header, data: Any) -> None:
        try:
            with errors():
                consume(header, data)
        except OffsiteError as error:
            failed[header["key"]] = str(error)
        else:
            del failed[header["key"]]

    try:
        with tarfile.open(fileobj=source, mode="r|", bufsize=_SMALL) as tar, ThreadPoolExecutor(CONNECTIONS) as threads:
            for member in tar:
                header = json.loads(member.pax_headers[_HEADER]) | {"size": member.size}
                data = tar.extractfile(member)
                if data and header["key"] in wanted:
                    if member.size <= _SMALL:
                        pending.append(threads.submit(attempt, header, io.BytesIO(data.read())))
                    else:
                        attempt(header, _Forward(data))
                while len(pending) > 4 * CONNECTIONS:
                    pending.pop(0).result()
    except tarfile.TarError as error:
        raise OffsiteError(f"a tar file is damaged: {error}") from error
    for each in pending:
        each.result()
    return failed
