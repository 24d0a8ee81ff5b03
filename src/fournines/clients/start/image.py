"""Uploads a disk image for all projects."""

from __future__ import annotations

import hashlib
import math
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fournines.clients.start import disk_image
from fournines.clients.verify.client import Client, clients, failures, want
from fournines.errors import NinesError, WaitError
from fournines.events import Event, Observer
from fournines.model.cloud import Cloud
from fournines.state import State

_SOURCE = "nines_source_sha256"
"""The image property with the digest of the file that was given."""
_STAGE = "image"
_BOUND_S, _REQUEST_S = 6 * 3600.0, 300.0
_CHUNK = 1 << 20


@dataclass(frozen=True, slots=True)
class Image:
    name: str
    id: str
    disk_format: str
    bytes: int


def add(cloud: Cloud, state: State, file: Path, name: str, observer: Observer) -> Image:
    """Upload the file as a public image, unless that was done before. Raises NinesError, or WaitError for an API."""
    kind, began = disk_image.format_of(file), time.monotonic()
    observer(Event("start", _STAGE, f"{name} from {file.name} ({kind})"))

    def report(what: str) -> Callable[[int], None]:
        return lambda percent: observer(Event("wait", _STAGE, f"{what}: {percent} %", None, time.monotonic() - began))

    with file.open("rb") as opened:
        digest = hashlib.file_digest(opened, "sha256").hexdigest()
    at = clients(cloud, state.vault(), began + _BOUND_S, _REQUEST_S)()
    # Not in /tmp, which is often in memory.
    converted = state.folder / "image.raw"
    try:
        if (found := _existing(at, name, digest)) is None:
            if kind not in ("raw", "iso"):
                disk_image.to_raw(file, kind, converted, report("the conversion to raw"))
                file, kind = converted, "raw"
            found = _upload(at, _Body(file, report("the upload")), name, kind, digest)
    except failures() as error:
        text = " ".join(str(error).split())[:400]
        raise WaitError(
            f"uploading the image {name} failed: {text}", "see nines status, then run it again", code="IMAGE-ADD-FAILED"
        ) from error
    finally:
        converted.unlink(missing_ok=True)
        at.close()
    observer(Event("done", _STAGE, name, seconds=time.monotonic() - began))
    return Image(name, found.id, found.disk_format, found.size)


def _existing(at: Client, name: str, digest: str) -> Any:
    """The public image made from this file, if any. Deletes the remains of an interrupted upload."""
    for image in at.sdk.image.images(name=name, visibility="public"):
        source = image.properties.get(_SOURCE)
        if source and image.status in ("queued", "saving", "killed"):
            at.sdk.image.delete_image(image)
        elif source == digest:
            return image
        else:
            raise NinesError(
                f"another public image is named {name} ({image.id})",
                "choose a name with --name, or rename the other: openstack image set --name NEW ID",
                code="IMAGE-NAME-TAKEN",
            )
    return None


def _upload(at: Client, body: _Body, name: str, kind: str, digest: str) -> Any:
    glance = at.sdk.image
    fields = {"name": name, "visibility": "public", "disk_format": kind, "container_format": "bare", _SOURCE: digest}
    created = glance.post("/images", json={**fields, "min_disk": math.ceil(len(body) / 2**30)}, raise_exc=True).json()
    headers = {"Content-Type": "application/octet-stream"}
    # No retries: the body can be sent only once.
    glance.put(f"/images/{created['id']}/file", data=body, headers=headers, raise_exc=True, connect_retries=0)
    image = glance.get_image(created["id"])
    want(image.status == "active", f"the image is {image.status} after its upload")
    want(image.hash_value == body.sha512.hexdigest(), "the checksum of the stored image differs from the file's")
    return image


class _Body:
    """A request body that reports its progress and computes Glance's checksum."""

    def __init__(self, file: Path, progress: Callable[[int], None]) -> None:
        self._file, self._progress = file, progress
        self.sha512 = hashlib.sha512()

    def __len__(self) -> int:
        return self._file.stat().st_size

    def __iter__(self) -> Iterator[bytes]:
        size, reported = len(self), -1
        with self._file.open("rb") as opened:
            while chunk := opened.read(_CHUNK):
                self.sha512.update(chunk)
                yield chunk
                if (percent := 100 * opened.tell() // size) > reported:
                    self._progress(reported := percent)
