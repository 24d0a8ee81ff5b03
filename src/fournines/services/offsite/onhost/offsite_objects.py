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
from fournines.services.offsite.onhost.offsite_repository import OffsiteError

REQUEST, RESULT = "request.json", "result.json"
_HEADER = "comment"
"""The PAX keyword that tar ignores."""
_SMALL = 1 << 20
"""Objects up to this size are transferred concurrently, through memory."""
_FIELDS = (
    *("ContentType", "ContentEncoding", "ContentLanguage", "ContentDisposition", "CacheControl", "Metadata"),
    *("ServerSideEncryption", "SSEKMSKeyId", "WebsiteRedirectLocation"),
)


def _get(s3: Any, bucket: str, key: str) -> "tuple[dict[str, Any], Any] | str | None":
    """(header, response). None if it was deleted meanwhile; a reason if its owner's settings keep it from us."""
    where = {"Bucket": bucket, "Key": key}
    try:
        acl = s3.get_object_acl(**where)
        response = s3.get_object(**where)
        tags: list[Any] = s3.get_object_tagging(**where)["TagSet"] if response.get("TagCount") else []
    except s3.exceptions.ClientError as error:
        status, code = status_of(error)
        if code in ("NoSuchKey", "NoSuchBucket"):
            return None
        # With SSE-C or without its KMS key, or by the bucket's policy. Other codes mean that our own key fails.
        if status == 400 or code == "AccessDenied":
            return code
        raise
    header = {"key": key, "fields": {name: response[name] for name in _FIELDS if response.get(name)}, "tags": tags}
    return header | {"acl": {"Owner": acl["Owner"], "Grants": acl["Grants"]}}, response


def write_tar(s3: Any, bucket: str, sizes: "dict[str, int]", output: "IO[bytes]") -> "dict[str, str | None]":
    """Returns the keys that it lacks, with what `_get` said."""
    lacking: dict[str, str | None] = {}

    def fetch(key: str) -> Any:
        if isinstance(found := _get(s3, bucket, key), tuple) and found[1]["ContentLength"] <= _SMALL:
            found[1]["Body"] = io.BytesIO(found[1]["Body"].read())
        return found

    with tarfile.open(fileobj=output, mode="w|", bufsize=_SMALL) as tar, ThreadPoolExecutor(CONNECTIONS) as threads:
        for small, keys in groupby(sizes, lambda key: sizes[key] <= _SMALL):
            while batch := [*islice(keys, 4 * CONNECTIONS if small else 1)]:
                for key, found in zip(batch, threads.map(fetch, batch), strict=True):
                    if not isinstance(found, tuple):
                        lacking[key] = found
                        continue
                    header, response = found  # pyright: ignore[reportUnknownVariableType]
                    member = tarfile.TarInfo(str(tar.offset))
                    member.size, member.pax_headers = response["ContentLength"], {_HEADER: json.dumps(header)}
                    tar.addfile(member, response["Body"])  # pyright: ignore[reportUnknownArgumentType]
    return lacking


def export(folder: Path) -> None:
    """Prints the tar file for the folder's REQUEST, and writes its RESULT."""
    login, bucket, sizes = json.loads((folder / REQUEST).read_text())
    with errors(bucket):
        (folder / RESULT).write_text(json.dumps(write_tar(client(login), bucket, sizes, sys.stdout.buffer)))


def _put(s3: Any, bucket: str, header: "dict[str, Any]", data: "IO[bytes]", small: bool) -> None:
    where = {"Bucket": bucket, "Key": header["key"]}
    if small:
        s3.put_object(**where, Body=data.read(), **header["fields"])
    else:
        # The default parts of 8 MiB would end at 80 GiB.
        parts = sys.modules["boto3.s3.transfer"].TransferConfig(
            multipart_chunksize=max(8 << 20, header["size"] // 9000)
        )
        s3.upload_fileobj(data, bucket, header["key"], ExtraArgs=dict(header["fields"]), Config=parts)
    if header["tags"]:
        s3.put_object_tagging(**where, Tagging={"TagSet": header["tags"]})
    if len(header["acl"]["Grants"]) > 1:
        s3.put_object_acl(**where, AccessControlPolicy=header["acl"])


class _Forward(io.RawIOBase):
    """A member of a streamed tar file, which claims to be seekable."""

    def __init__(self, member: "IO[bytes]") -> None:
        self.read = member.read

    def readable(self) -> bool:
        return True


def read_tar(
    s3: Any, bucket: str, source: "IO[bytes]", wanted: "Collection[str]", adapt: "Callable[[Any], Any]"
) -> "dict[str, str]":
    """Uploads the wanted keys. `adapt` changes an ACL. Returns key -> S3's error code, for those that it refuses."""
    refused: dict[str, str] = {}
    pending: list[Future[None]] = []

    def put(header: "dict[str, Any]", data: Any, small: bool) -> None:
        try:
            _put(s3, bucket, header, data, small)
        except s3.exceptions.ClientError as error:
            if not 400 <= status_of(error)[0] < 500:
                raise
            refused[header["key"]] = status_of(error)[1]

    try:
        with tarfile.open(fileobj=source, mode="r|", bufsize=_SMALL) as tar, ThreadPoolExecutor(CONNECTIONS) as threads:
            for member in tar:
                header, data = json.loads(member.pax_headers[_HEADER]) | {"size": member.size}, tar.extractfile(member)
                if data and header["key"] in wanted:
                    header["acl"] = adapt(header["acl"])
                    if member.size <= _SMALL:
                        pending.append(threads.submit(put, header, io.BytesIO(data.read()), True))
                    else:
                        put(header, _Forward(data), False)
                while len(pending) > 4 * CONNECTIONS:
                    pending.pop(0).result()
    except tarfile.TarError as error:
        raise OffsiteError(f"a tar file of {bucket} is damaged: {error}") from error
    for each in pending:
        each.result()
    return refused
