"""Rebuilds RBD images from their chains of diffs."""

import contextlib
import struct
from collections.abc import Mapping, Sequence
from typing import IO

from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_images import end_of, snapshots_of
from fournines.services.offsite.onhost.offsite_plan import Item
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

Place = tuple[str, str]
"""A pool and an image."""
_BANNER = b"rbd diff v1\n"
_OF_A_CLONE = ".clone_snap"
"""Cinder removes such a snapshot with its clone. A restored clone is flat, so it would keep the volume forever."""


def strip_snapshots(diff: "IO[bytes]") -> bytes:
    """Reads a diff's header, and returns it without the names of its snapshots."""
    if diff.read(len(_BANNER)) != _BANNER:
        raise OffsiteError("a piece is no RBD diff")
    while (tag := diff.read(1)) in (b"f", b"t"):
        diff.read(struct.unpack("<I", diff.read(4))[0])
    return _BANNER + tag


def fill(ceph: Ceph, repository: Repository, items: "Mapping[Place, Item]", *, snapshots: bool) -> "dict[Place, str]":
    """Applies each item's diffs to its empty image. Returns the errors."""

    def apply(place: Place, piece: str, diff: "IO[bytes]") -> None:
        ceph.import_diff(*place, strip_snapshots(diff), diff)
        for each in items[place]["snapshots"] if snapshots else ():
            if each["id"] == end_of(piece) and not each["name"].endswith(_OF_A_CLONE):
                with ceph.image(*place) as image:
                    image.create_snap(each["name"])
                    if each["protected"]:
                        image.protect_snap(each["name"])

    return repository.read_chains({place: item["pieces"] for place, item in items.items()}, apply)


def discard(ceph: Ceph, pool: str, name: str) -> None:
    with ceph.image(pool, name) as image:
        if image is None:
            return
        for each in snapshots_of(image).values():
            if image.is_protected_snap(each):
                image.unprotect_snap(each)
            image.remove_snap(each)
    with ceph.pool(pool) as ioctx:
        ceph.rbd.RBD().remove(ioctx, name)


def stage(ceph: Ceph, repository: Repository, items: "Mapping[Place, Item]", *, snapshots: bool) -> "dict[Place, str]":
    """Restores each item to a temporary image. Returns the errors; those items leave no image."""
    errors: dict[Place, str] = {}
    for (pool, name), item in items.items():
        try:
            discard(ceph, pool, name)
            with ceph.pool(pool) as ioctx:
                ceph.rbd.RBD().create(ioctx, name, 0, order=item["order"], old_format=False, features=item["features"])
        except OffsiteError as error:
            errors[pool, name] = str(error)
    created = {place: item for place, item in items.items() if place not in errors}
    errors |= fill(ceph, repository, created, snapshots=snapshots)
    for place in errors:
        with contextlib.suppress(OffsiteError):
            discard(ceph, *place)
    return errors


def staging_place(item: Item) -> Place:
    return item["pool"], f"{item['image']}.restoring"


def import_batch(ceph: Ceph, repository: Repository, items: "Sequence[Item]") -> "list[dict[str, str]]":
    """Creates each image under its own name, which it gets only once it is whole. A result may have an `error`."""
    errors = stage(ceph, repository, {staging_place(each): each for each in items}, snapshots=True)

    def publish(item: Item) -> "dict[str, str]":
        pool, staged = staging_place(item)
        if (pool, staged) in errors:
            return {"error": errors[pool, staged]}
        try:
            with ceph.pool(pool) as ioctx:
                for name, text in item.get("objects", {}).items():
                    ioctx.write_full(name, text.encode())
                ceph.rbd.RBD().rename(ioctx, staged, item["image"])
        except OffsiteError as error:
            return {"error": str(error)}
        return {}

    return [publish(each) for each in items]
