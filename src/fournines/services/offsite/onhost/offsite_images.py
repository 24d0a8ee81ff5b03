"""Copies RBD images to a repository as chains of `rbd export-diff`.

A chain's first diff includes the data of a clone's parent, so every image is restored flat and on its own.
"""

import calendar
import contextlib
import json
import re
import sys
import time
from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import partial
from typing import IO, Any

from fournines.services.offsite.onhost.offsite_bundle import Bundle, bundling
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_plan import Item
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_rule import START, Diff, chain
from fournines.services.openstack.patches.onhost.nova_snapshots import PREFIX

HEAD = 2**64 - 2
"""Ceph's snapshot ID for the image itself."""
MUTABLE = ("volume", "disk")
"""Other kinds get no snapshot of ours: Glance and cinder-backup could not delete them with one."""
_PIECE = re.compile(r"(rbd\..+\.)(\d+)-(\d+)\.diff")
_FEATURES = 0b111101
"""Layering, exclusive lock, object map, fast diff and deep flatten. Ceph derives the others."""
_OF_THE_RUN = ("own", "renew", "distrust", "parts", "optional", "guests")
"""Keys of an item that no manifest has."""


def prefix_of(item: Item) -> str:
    return f"rbd.{item['pool']}.{item['rbd_id']}."


def end_of(piece: str) -> int:
    return int(piece.removesuffix(".diff").rpartition("-")[2])


def stored_diffs(pieces: "Iterable[str]") -> "dict[str, set[Diff]]":
    """By prefix."""
    found = defaultdict[str, set[Diff]](set)
    for match in filter(None, map(_PIECE.fullmatch, pieces)):
        found[match[1]].add((int(match[2]), int(match[3])))
    return found


def _seconds(timestamp: Any) -> int:
    return calendar.timegm(timestamp.utctimetuple())


def snapshots_of(image: Any) -> "dict[int, str]":
    """Without the deleted ones that remain for their clones."""
    return {each["id"]: each["name"] for each in image.list_snaps() if each["namespace"] == 0}


def allocated(image: Any) -> "list[tuple[int, int]]":
    """(offset, length) of each RADOS object that the image or its parent has."""
    found: list[tuple[int, int]] = []

    def add(offset: int, length: int, _exists: bool) -> None:
        found.append((offset, length))

    image.diff_iterate(0, image.size(), None, add, whole_object=True)
    return found


def snapshot_name() -> str:
    return f"{PREFIX}{time.time()}"


def snapshot(ceph: Ceph, item: Item, taken: str = "") -> "Item | None":
    """Fixes the state to copy. None if the image is absent. `taken`: a snapshot that its guest may have created."""
    mutable = item["kind"] in MUTABLE
    with ceph.image(item["pool"], item["image"], read_only=not mutable) as image:
        if image is None:
            return None
        last = HEAD
        if mutable:
            name = taken or snapshot_name()
            if name not in snapshots_of(image).values():
                image.create_snap(name)
            last = image.snap_get_id(name)
        live = {key: name for key, name in snapshots_of(image).items() if key <= last}
        snapshots: list[dict[str, Any]] = []
        for key, name in live.items():
            # Its owner may delete it at any time.
            with contextlib.suppress(ceph.rbd.ImageNotFound):
                if not name.startswith(PREFIX):
                    created = _seconds(image.get_snap_timestamp(key))
                    snapshots.append({"id": key, "name": name, "protected": image.is_protected_snap(name)})
                    snapshots[-1]["created"] = created
        return item | {
            "rbd_id": image.id(),
            "created": _seconds(image.create_timestamp()),
            "bytes": image.size(),
            "stored": item["stored"] if "stored" in item else sum(length for _, length in allocated(image)),
            "order": image.stat()["order"],
            "features": image.features() & _FEATURES,
            "snapshots": snapshots,
            "own": [key for key, name in live.items() if name.startswith(PREFIX)] if live else [HEAD],
        }


def remove_own(ceph: Ceph, pool: str, name: str, which: "Iterable[int] | None" = None) -> None:
    """Removes those snapshots of the job, by default all."""
    if which is not None and not (which := [*which]):
        return
    with ceph.image(pool, name, read_only=True) as image:
        own = {key: it for key, it in (snapshots_of(image) if image else {}).items() if it.startswith(PREFIX)}
    if names := [own[key] for key in (own if which is None else which) if key in own]:
        with ceph.image(pool, name) as image:
            for each in names if image else ():
                with contextlib.suppress(ceph.rbd.ImageNotFound):
                    image.remove_snap(each)


def _unchanged(ceph: Ceph, item: Item, diff: Diff) -> bool:
    """Asks the OSDs. The object map would be faster, but it can miss a rollback."""
    with ceph.image(item["pool"], item["image"], read_only=True) as image:
        if image is None or not {*diff} <= (names := snapshots_of(image)).keys():
            return False
        sizes = {each["size"] for each in image.list_snaps() if each["id"] in diff}
        image.set_snap_by_id(diff[1])
        extents: list[object] = []

        def stop(*extent: object) -> int:
            """A negative result ends the iteration with an error."""
            extents.append(extent)
            return -1

        with contextlib.suppress(ceph.rbd.Error):
            image.diff_iterate(0, image.size(), names[diff[0]], stop)
            return len(sizes) == 1 and not extents and {*diff} <= snapshots_of(image).keys()
        return False


def live_snapshots(ceph: Ceph, item: Item) -> "dict[int, str]":
    """With START, and with HEAD if the item's image still exists."""
    with ceph.image(item["pool"], item["image"], read_only=True) as image:
        if image is None or image.id() != item["rbd_id"]:
            return {START: ""}
        return {START: "", HEAD: ""} | snapshots_of(image)


def export_diff(ceph: Ceph, request: "Sequence[Any]", output: "IO[bytes]") -> None:
    """Fails if one of the snapshots is deleted meanwhile: RADOS would then return zeros without an error."""
    item, start, end = request

    def names() -> "list[str]":
        live = live_snapshots(ceph, item)
        if start not in live or end not in live:
            raise OffsiteError(f"a snapshot of {item['pool']}/{item['image']} was deleted")
        return [live[start], live[end]]

    before = names()
    ceph.export_diff(item["pool"], item["image"], before[0], before[1], output)
    if names() != before:
        raise OffsiteError(f"a snapshot of {item['pool']}/{item['image']} was renamed")


def _copy(ceph: Ceph, bundle: Bundle, stored: "set[Diff]", item: Item) -> "Item | None":
    """The item of `snapshot` with its `pieces`. None if the image was deleted meanwhile.

    With `renew`, a chain with increments is replaced. With `distrust`, no stored diff is used."""
    prefix = prefix_of(item)
    own = item["own"]
    snapshots = item["snapshots"]
    done: set[Diff] = set() if item.get("distrust") else {*stored}
    while True:
        kept = [each["id"] for each in snapshots]
        diffs = chain(done, kept, own)
        diff = next((each for each in diffs if each not in done), None)
        if diff and {*diff} <= {*own} and _unchanged(ceph, item, diff):
            own = [key for key in own if key <= diff[0]]
            continue
        if item.get("renew"):
            diffs = chain(done, kept, own, limit=0)
            diff = next((each for each in diffs if each not in done), None)
        if diff is None:
            return item | {"snapshots": snapshots, "pieces": [f"{prefix}{start}-{end}.diff" for start, end in diffs]}
        request = [{key: item[key] for key in ("pool", "image", "rbd_id")}, *diff]
        command = (sys.argv[0], "export-diff", json.dumps(request))
        try:
            bundle.add(f"{prefix}{diff[0]}-{diff[1]}.diff", partial(export_diff, ceph, request), command)
            done.add(diff)
        except OffsiteError:
            live = live_snapshots(ceph, item)
            if HEAD not in live:
                return None
            own_left = [key for key in own if key in live]
            snapshots_left = [each for each in snapshots if each["id"] in live]
            if {*diff} <= live.keys() or not (own_left or snapshots_left):
                raise
            if item["kind"] in MUTABLE and diffs[-1][1] not in live:
                raise
            # Its owner has deleted a snapshot.
            own = own_left
            snapshots = snapshots_left


def copy_batch(ceph: Ceph, repository: Repository, items: "Sequence[Item]") -> "list[Item | None]":
    """For each item of `snapshot`: the manifest's item, an `error`, or None if its image was deleted meanwhile."""
    stored = stored_diffs(repository.pieces)
    results: list[Item | None] = []
    lost = ""
    with bundling(repository) as bundle:
        for item in items:
            try:
                results.append(_copy(ceph, bundle, stored[prefix_of(item)], item))
            except OffsiteError as error:
                results.append({"error": str(error)})
        try:
            bundle.flush()
        except OffsiteError as error:
            lost = f": {error}"

    def finish(item: Item, result: "Item | None") -> "Item | None":
        if result is None:
            return None
        try:
            if "error" not in result:
                result = result | {"stored": repository.size(result["pieces"])}
        except OffsiteError as error:
            result = {"error": f"{error}{lost}"}
        if "error" in result:
            # The next backup continues from the newest snapshot that the store has.
            ends = {end for _, end in stored_diffs(repository.pieces)[prefix_of(item)]}
            needed = max(ends & {*item["own"]}, default=START)
        else:
            needed = end_of(result["pieces"][-1])
        # Otherwise the next backup removes them.
        with contextlib.suppress(OffsiteError):
            remove_own(ceph, item["pool"], item["image"], {*item["own"]} - {needed})
        return {key: value for key, value in result.items() if key not in _OF_THE_RUN}

    return [finish(item, result) for item, result in zip(items, results, strict=True)]
