"""A backup's volumes, guests' disks, images and Cinder backups.

Invariant: each one that the databases list is copied, or they no longer list it, or it is `failed` or `skipped`.
"""

import contextlib
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import partial

from fournines.services.offsite.onhost import offsite_catalog, offsite_images, offsite_instant
from fournines.services.offsite.onhost.offsite_instant import Guest
from fournines.services.offsite.onhost.offsite_plan import Item, key_of, note
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_run import Run, concurrently

_SNAPSHOTS_AT_ONCE = 16


def _catalog(run: Run) -> "list[Item]":
    settings = run.settings
    writers = defaultdict[str, list[list[str]]](list)

    def guests(server: "Sequence[str]" = ()) -> "Iterable[Item]":
        for volume, guest, host in offsite_catalog.attachments(server):
            writers[volume].append([guest, host])
        names: list[str] = []
        # Then each disk fails on its own.
        with contextlib.suppress(OffsiteError):
            names = run.ceph.names("vms")
        return offsite_catalog.disks(names, server)

    sources: list[tuple[str, str, Callable[[], Iterable[Item]]]] = [
        ("cinder", "volumes", partial(offsite_catalog.volumes, settings["backends"])),
        ("nova", "guests", guests),
        *(("nova", f"guests of {cell}", partial(guests, server)) for cell, server in settings["cells"].items()),
        ("glance", "images", offsite_catalog.images),
        ("cinder", "volume backups", offsite_catalog.volume_backups),
    ]
    found: list[Item] = []
    for database, title, read in sources:
        try:
            if database in run.databases:
                found += read()
        except OffsiteError as error:
            run.fail_all(title, error)
    return [each | {"guests": writers[each["id"]]} if each["kind"] == "volume" else each for each in found]


def _with_objects(run: Run, item: Item) -> Item:
    """cinder-backup keeps a volume's metadata, such as its key's ID, in a RADOS object."""
    objects: dict[str, str] = {}
    for name in (f"backup.{key}.meta" for key in item["about"].get("backups", ())):
        with run.ceph.pool(item["pool"]) as ioctx:
            if (data := run.ceph.read(ioctx, name)) is not None:
                objects[name] = data.decode()
    return item | {"objects": objects} if objects else item


def _snapshots(run: Run, items: "Sequence[Item]") -> "tuple[list[Item | None], dict[Guest, str]]":
    """For each item what `snapshot` returns, or an `error`; and why guests' disks are not of one instant."""
    ceph = run.ceph
    groups = offsite_instant.groups(items)
    counts = concurrently("the guests", partial(offsite_instant.open_disks, ceph), [*groups.values()], 16)
    busy = {guest: disks for (guest, disks), count in zip(groups.items(), counts, strict=True) if count > 1}
    name = offsite_images.snapshot_name()
    try:
        answers = offsite_instant.ask_hosts(ceph, busy, name) if busy else {}
    except OffsiteError as error:
        answers = dict.fromkeys(busy, str(error))
    apart = {guest: why for guest, why in answers.items() if why}

    def fix(item: Item) -> "Item | None":
        try:
            return offsite_images.snapshot(ceph, _with_objects(run, run.sized(item)), name)
        except OffsiteError as error:
            return {"error": str(error)}

    fixed = concurrently("the snapshots", fix, items, _SNAPSHOTS_AT_ONCE)
    for guest, disks in groups.items():
        if guest not in busy and offsite_instant.open_disks(ceph, disks) > 1:
            apart[guest] = "it started meanwhile"
    return fixed, apart


def _pass(run: Run, items: "Sequence[Item]") -> "tuple[dict[str, Item], set[str]]":
    """The copies, and the keys of the absent images."""
    fixed, apart = _snapshots(run, items)
    outcomes = [(item, result) for item, result in zip(items, fixed, strict=True) if not result or "error" in result]
    ready = run.placed((each for each in fixed if each and "error" not in each), time.time())
    outcomes += run.tasks.on_items("the disks and images", "copy", ready)
    copies: dict[str, Item] = {}
    absent: set[str] = set()
    for item, result in outcomes:
        if result is None:
            absent.add(key_of(item))
        elif "error" in result:
            run.failed.append(note(item, result["error"]))
            if "rbd_id" in item:
                run.unfinished.append(offsite_images.prefix_of(item))
        else:
            copies[key_of(item)] = result
    for guest, disks in offsite_instant.groups(items).items():
        for item in disks:
            why = f"it is not of the same instant as the other disks of guest {guest[0]}"
            if guest in apart and key_of(item) in copies:
                # QEMU cannot snapshot a shared volume for a second guest.
                shared = any(len(each["guests"]) > 1 for each in disks)
                (run.skipped if shared else run.failed).append(note(item, f"{why}: {apart[guest]}"))
    return copies, absent


def _lacking_parts(item: Item, copy: Item) -> "list[str]":
    names = " ".join(each["name"] for each in copy["snapshots"])
    return [part for part in item.get("parts", ()) if part not in names]


def copy_all(run: Run) -> "list[Item]":
    known = _catalog(run)
    wanted = [each for each in known if run.wants(each["project"])]
    run.skipped += [note(each, "it is not in the cloud's Ceph") for each in wanted if not each["pool"]]
    in_ceph = [each for each in wanted if each["pool"]]
    copies, absent = _pass(run, in_ceph)
    doubtful = [each for each in in_ceph if key_of(each) in copies and _lacking_parts(each, copies[key_of(each)])]
    if absent:
        # A rebuild or a migration replaces an image. The guest's other disks must be of the new instant too.
        again = [each for each in _catalog(run) if each["pool"] and run.wants(each["project"])]
        retried = [each for each in again if key_of(each) in absent and _exists(run, each)]
        guests = [guest for each in retried for guest in each.get("guests", ())]
        retried += [it for it in again if it not in retried and any(guest in guests for guest in it.get("guests", ()))]
        absent -= {*map(key_of, retried)}
        more, still_absent = _pass(run, retried)
        copies |= more
        absent |= still_absent - copies.keys()
    if absent or doubtful:
        now = {key_of(each): each for each in _catalog(run)}
        for key in sorted(absent & now.keys()):
            if not now[key].get("optional"):
                run.failed.append(note(now[key], f"Ceph has no image {now[key]['pool']}/{now[key]['image']}"))
        for item in doubtful:
            key = key_of(item)
            if parts := [it for it in _lacking_parts(item, copies[key]) if it in now.get(key, {}).get("parts", ())]:
                what = "snapshots" if item["kind"] == "volume" else "backups"
                run.failed.append(note(item, f"its image lacks these {what}: {', '.join(parts)}"))
    others = [each for each in known if each["pool"] and not run.wants(each["project"])]
    concurrently("other projects' snapshots", partial(_release, run), others, _SNAPSHOTS_AT_ONCE)
    return [*copies.values()]


def _exists(run: Run, item: Item) -> bool:
    try:
        with run.ceph.image(item["pool"], item["image"], read_only=True) as image:
            return image is not None
    except OffsiteError:
        return True


def _release(run: Run, item: Item) -> None:
    with contextlib.suppress(OffsiteError):
        offsite_images.remove_own(run.ceph, item["pool"], item["image"])
