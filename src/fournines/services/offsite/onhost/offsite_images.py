"""Copies RBD images to the repository as chains of `rbd export-diff`, and back.

A chain's first diff includes the data of a clone's parent, so every image is restored flat and on its own.
"""

import calendar
import contextlib
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterable
from typing import IO, Any

from fournines.services.offsite.onhost.offsite_catalog import Item
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_repository import OffsiteError, Repository
from fournines.services.offsite.onhost.offsite_rule import START, Diff, chain
from fournines.services.openstack.patches.onhost.nova_snapshots import PREFIX

HEAD = 2**64 - 2
"""Ceph's snapshot ID for the image itself."""
_MUTABLE = ("volume", "disk")
"""Other kinds get no snapshot of ours: Glance and cinder-backup could not delete them with one."""
_PIECE = re.compile(r"(rbd\..+)\.(\d+)-(\d+)\.diff")
_FEATURES = 0b111101
"""Layering, exclusive lock, object map, fast diff and deep flatten. Ceph derives the others."""
_BANNER = b"rbd diff v1\n"


def stored_diffs(pieces: "Iterable[str]") -> "dict[str, set[Diff]]":
    """By image."""
    found = defaultdict[str, set[Diff]](set)
    for match in filter(None, map(_PIECE.fullmatch, pieces)):
        found[match[1]].add((int(match[2]), int(match[3])))
    return found


def _seconds(timestamp: Any) -> int:
    return calendar.timegm(timestamp.utctimetuple())


def _snapshots(image: Any) -> "dict[int, str]":
    """Without the deleted ones that remain for their clones."""
    return {each["id"]: each["name"] for each in image.list_snaps() if each["namespace"] == 0}


def snapshot(ceph: Ceph, item: Item) -> "Item | None":
    """Fixes the state to copy. None if the image was deleted meanwhile."""
    mutable = item["kind"] in _MUTABLE
    with ceph.image(item["pool"], item["image"], read_only=not mutable) as image:
        if image is None:
            return None
        if mutable:
            image.create_snap(name := f"{PREFIX}{time.time()}")
            last = image.snap_get_id(name)
        else:
            last = HEAD
        live = {key: name for key, name in _snapshots(image).items() if key <= last}
        snapshots = [
            {"id": key, "name": name, "protected": image.is_protected_snap(name)}
            | {"created": _seconds(image.get_snap_timestamp(key))}
            for key, name in live.items()
            if not name.startswith(PREFIX)
        ]
        return item | {
            "rbd_id": image.id(),
            "created": _seconds(image.create_timestamp()),
            "bytes": image.size(),
            "order": image.stat()["order"],
            "features": image.features() & _FEATURES,
            "snapshots": snapshots,
            "own": [key for key, name in live.items() if name.startswith(PREFIX)] if live else [HEAD],
        }


def remove_own(ceph: Ceph, pool: str, name: str, which: "Iterable[int] | None" = None) -> None:
    """Removes those snapshots of the job, by default all."""
    with ceph.image(pool, name, read_only=True) as image:
        own = {key: it for key, it in (_snapshots(image) if image else {}).items() if it.startswith(PREFIX)}
    if names := [own[key] for key in (own if which is None else which) if key in own]:
        with ceph.image(pool, name) as image:
            for each in names if image else ():
                with contextlib.suppress(ceph.rbd.ImageNotFound):
                    image.remove_snap(each)


def _unchanged(ceph: Ceph, item: Item, diff: Diff) -> bool:
    """Asks the OSDs. The object map would be faster, but it can miss a rollback."""
    with ceph.image(item["pool"], item["image"], read_only=True) as image:
        if image is None or not {*diff} <= (names := _snapshots(image)).keys():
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
            return len(sizes) == 1 and not extents and {*diff} <= _snapshots(image).keys()
        return False


def copy(ceph: Ceph, repository: Repository, stored: "dict[str, set[Diff]]", item: Item) -> "Item | None":
    """The item of `snapshot` with its `pieces`. None if the image was deleted meanwhile."""
    pool, name, prefix = item["pool"], item["image"], f"rbd.{item['pool']}.{item['rbd_id']}"
    own, done = item["own"], {*stored.get(prefix, ())}
    snapshots = item["snapshots"]
    while True:
        diffs = chain(done, [each["id"] for each in snapshots], own)
        remove_own(ceph, pool, name, {*own} - {key for diff in diffs for key in diff})
        if (diff := next((each for each in diffs if each not in done), None)) is None:
            break
        if {*diff} <= {*own} and _unchanged(ceph, item, diff):
            remove_own(ceph, pool, name, diff[1:])
            own = [key for key in own if key <= diff[0]]
            continue
        request = f'["{pool}", "{name}", "{item["rbd_id"]}", {diff[0]}, {diff[1]}]'
        try:
            repository.add(f"{prefix}.{diff[0]}-{diff[1]}.diff", (sys.argv[0], "export-diff", request))
            done.add(diff)
        except OffsiteError:
            with ceph.image(pool, name, read_only=True) as image:
                live = {START, HEAD, *_snapshots(image)} if image and image.id() == item["rbd_id"] else {START}
            if diffs[-1][1] not in live and (item["kind"] not in _MUTABLE or HEAD not in live):
                return None
            if {*diff} <= live or diffs[-1][1] not in live:
                raise
            # Its owner has deleted a snapshot.
            own, snapshots = [key for key in own if key in live], [each for each in snapshots if each["id"] in live]
    remove_own(ceph, pool, name, {*own} - {diffs[-1][1]})
    pieces = [f"{prefix}.{start}-{end}.diff" for start, end in diffs]
    return {key: it for key, it in item.items() if key != "own"} | {"snapshots": snapshots, "pieces": pieces}


def export_diff(settings: "dict[str, Any]", request: "list[Any]") -> None:
    """Fails if one of the snapshots is deleted meanwhile: RADOS would then return zeros without an error."""
    pool, name, rbd_id, start, end = request
    with Ceph(settings) as ceph:

        def names() -> "list[str]":
            with ceph.image(pool, name, read_only=True) as image:
                live = {START: "", HEAD: ""} | _snapshots(image) if image and image.id() == rbd_id else {}
            if start not in live or end not in live:
                raise OffsiteError(f"a snapshot of {pool}/{name} was deleted")
            return [live[start], live[end]]

        before = names()
        snapshots = [f"--{flag}={it}" for flag, it in zip(("from-snap", "snap"), before, strict=True) if it]
        argv = ["rbd", *ceph.login, "export-diff", "--no-progress", f"--pool={pool}", f"--image={name}", *snapshots]
        if subprocess.call([*argv, "--path=-"]) or names() != before:
            raise OffsiteError(f"the export of {pool}/{name} failed")


def strip_snapshots(diff: "IO[bytes]") -> bytes:
    """Reads a diff's header, and returns it without the names of its snapshots."""
    if diff.read(len(_BANNER)) != _BANNER:
        raise OffsiteError("a piece is no RBD diff")
    while (tag := diff.read(1)) in (b"f", b"t"):
        diff.read(struct.unpack("<I", diff.read(4))[0])
    return _BANNER + tag


def fill(ceph: Ceph, repository: Repository, item: Item, pool: str, name: str, *, snapshots: bool) -> None:
    """Applies the item's diffs to an empty image."""
    wanted = {each["id"]: each for each in item["snapshots"] if snapshots}
    argv = ["rbd", *ceph.login, "import-diff", "--no-progress", "--path=-", f"--pool={pool}", f"--image={name}"]
    for piece in item["pieces"]:
        with repository.read(piece) as diff, tempfile.TemporaryFile("w+") as errors:
            header, rbd = strip_snapshots(diff), subprocess.Popen(argv, stdin=subprocess.PIPE, stderr=errors)
            assert rbd.stdin is not None  # noqa: S101
            # The pipe breaks only if rbd has failed.
            with contextlib.suppress(BrokenPipeError), rbd:
                rbd.stdin.write(header)
                shutil.copyfileobj(diff, rbd.stdin, 1 << 20)
            if rbd.wait():
                errors.seek(0)
                raise OffsiteError(f"cannot write {pool}/{name}: {errors.read().strip()[-300:]}")
        if each := wanted.get(int(piece.removesuffix(".diff").rpartition("-")[2])):
            with ceph.image(pool, name) as image:
                image.create_snap(each["name"])
                if each["protected"]:
                    image.protect_snap(each["name"])


def discard(ceph: Ceph, pool: str, name: str) -> None:
    with ceph.image(pool, name) as image:
        if image is None:
            return
        for each in _snapshots(image).values():
            if image.is_protected_snap(each):
                image.unprotect_snap(each)
            image.remove_snap(each)
    with ceph.pool(pool) as ioctx:
        ceph.rbd.RBD().remove(ioctx, name)


def stage(ceph: Ceph, repository: Repository, item: Item, *, snapshots: bool) -> str:
    """Restores the item under a temporary name in its pool, and returns that."""
    pool, name = item["pool"], f"{item['image']}.restoring"
    discard(ceph, pool, name)
    with ceph.pool(pool) as ioctx:
        ceph.rbd.RBD().create(ioctx, name, 0, order=item["order"], old_format=False, features=item["features"])
    try:
        fill(ceph, repository, item, pool, name, snapshots=snapshots)
    except OffsiteError:
        discard(ceph, pool, name)
        raise
    return name
