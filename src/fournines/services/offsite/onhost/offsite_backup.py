"""One off-site backup.

    lock -> archive the databases -> snapshot the disks -> copy -> manifest -> marker -> expire -> check

The snapshots follow the archive, so a restore finds Ceph a little newer than the databases, which it can correct.
A disk or bucket that fails does not stop the others: the recovery point is then incomplete, and names it.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from fournines.services.backup.onhost.backup_dump import progress
from fournines.services.backup.onhost.backup_retention import DAY_S
from fournines.services.backup.onhost.database_backup import BOOT_WAIT_S, await_database
from fournines.services.backup.onhost.database_restore import MARKER
from fournines.services.offsite.onhost import offsite_buckets, offsite_catalog, offsite_images
from fournines.services.offsite.onhost.offsite_catalog import Item
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_gateway import Gateway
from fournines.services.offsite.onhost.offsite_points import RESTORING, Points
from fournines.services.offsite.onhost.offsite_repository import FORMAT, OffsiteError, Repository, manifest_name

_SNAPSHOTS_AT_ONCE = 16


def _note(item: Item, why: str) -> Item:
    return {key: item.get(key, "") for key in ("kind", "id", "project", "name")} | {"why": why}


class _Backup:
    def __init__(self, settings: "dict[str, Any]", ceph: Ceph, points: Points, repository: Repository) -> None:
        self.settings, self.ceph, self.points, self.repository = settings, ceph, points, repository
        self.failed: list[Item] = []
        self.skipped: list[Item] = []
        """What no backup could read. It does not make the recovery point incomplete."""
        self.databases = offsite_catalog.databases()
        self.projects = offsite_catalog.projects() if "keystone" in self.databases else {}
        self.chosen: set[str] | None = None
        if wanted := settings["projects"]:
            self.chosen = {*wanted, *(key for key, name in self.projects.items() if name in wanted)}
            for name in {*wanted} - {*self.projects, *self.projects.values()} if self.projects else ():
                self.failed.append(
                    _note(
                        {"kind": "project", "name": name}, "services.offsite.projects names it, but Keystone lacks it"
                    )
                )

    def each(
        self, what: str, work: "Callable[[Item], Item | None]", items: "Sequence[Item]", at_once: int
    ) -> "list[Item]":
        def attempt(item: Item) -> "Item | None":
            try:
                return work(item)
            except OffsiteError as error:
                # Exits if the store is unreachable, at which each further piece would retry for 15 minutes.
                self.points.all()
                self.failed.append(_note(item, str(error)))
                return None

        found: list[Item] = []
        threads = ThreadPoolExecutor(at_once)
        try:
            for number, result in enumerate(threads.map(attempt, items), 1):
                progress(f"{what} ({number} of {len(items)} done)")
                found += [result] if result else []
        finally:
            threads.shutdown(cancel_futures=True)
        return found

    def catalog(self) -> "list[Item]":
        disks = partial(offsite_catalog.disks, self.ceph.names("vms"))
        sources: list[tuple[str, str, Callable[[], Iterable[Item]]]] = [
            ("cinder", "volumes", partial(offsite_catalog.volumes, self.settings["backends"])),
            ("nova", "guests", disks),
            *(("nova", f"guests of {cell}", partial(disks, it)) for cell, it in self.settings["cells"].items()),
            ("glance", "images", offsite_catalog.images),
            ("cinder", "volume backups", offsite_catalog.volume_backups),
        ]
        found: list[Item] = []
        for database, title, read in sources:
            try:
                found += read() if database in self.databases else ()
            except OffsiteError as error:
                self.failed.append(_note({"kind": "all", "name": title}, str(error)))
        return found

    def wants(self, project: str) -> bool:
        return self.chosen is None or project in self.chosen

    def images(self) -> "list[Item]":
        known, streams = self.catalog(), self.settings["streams"]
        wanted = [each for each in known if self.wants(each["project"])]
        self.skipped += [_note(each, "its backend is not the cloud's Ceph") for each in wanted if not each["pool"]]
        in_ceph = [each for each in wanted if each["pool"]]
        fixed = self.each("the snapshots", partial(offsite_images.snapshot, self.ceph), in_ceph, _SNAPSHOTS_AT_ONCE)
        others = [each for each in known if each["pool"] and not self.wants(each["project"])]
        self.each("other projects' snapshots", partial(_release, self.ceph), others, _SNAPSHOTS_AT_ONCE)
        stored = offsite_images.stored_diffs(self.repository.pieces)
        copy = partial(offsite_images.copy, self.ceph, self.repository, stored)
        return self.each("the disks and images", lambda item: copy(self.with_objects(item)), fixed, streams)

    def with_objects(self, item: Item) -> Item:
        """cinder-backup keeps a volume's metadata, such as its key's ID, in a RADOS object."""
        objects: dict[str, str] = {}
        for name in (f"backup.{key}.meta" for key in item["about"].get("backups", ())):
            with self.ceph.pool(item["pool"]) as ioctx:
                try:
                    objects[name] = ioctx.read(name, ioctx.stat(name)[0]).decode()
                except self.ceph.rados.ObjectNotFound:
                    continue
        return item | {"objects": objects} if objects else item

    def buckets(self) -> "list[Item]":
        gateway, found = Gateway(self.settings, self.ceph.login), list[Item]()
        indexes = sorted(name for name in self.repository.pieces if name.endswith(".json"))
        try:
            by_project = gateway.buckets() if self.settings["gateway"] else {}
        except OffsiteError as error:
            self.failed.append(_note({"kind": "all", "name": "buckets"}, str(error)))
            return []
        for project, names in by_project.items():
            items = [{"kind": "bucket", "id": f"{project}/{it}", "project": project, "name": it} for it in names]
            if not project:
                self.skipped += [_note(each, "its owner is no project") for each in items]
            elif self.wants(project):
                try:
                    with gateway.reader(project) as (login, user):
                        quota = user["user_quota"] if user["user_quota"]["enabled"] else None
                        copy = partial(offsite_buckets.copy, self.repository, indexes, login)
                        own = [each | {"quota": quota} for each in items]
                        found += self.each(f"the buckets of {project}", copy, own, self.settings["streams"])
                except OffsiteError as error:
                    self.failed += [_note(each, str(error)) for each in items]
        for item in found:
            if why := item.get("skipped"):
                self.skipped.append(_note(item, why))
            elif keys := item["unreadable"]:
                self.skipped.append(_note(item, f"its owner's key or policy locks {len(keys)} of its objects"))
        return [each for each in found if "pieces" in each]

    def archive(self) -> "dict[str, Any]":
        """An archive that lacks a cell is used all the same."""
        began, own = time.time(), self.settings["archive"]
        request = json.dumps(own["settings"] | {"s3": self.points.s3}).encode()
        argv = [sys.executable, "-I", own["command"], "-", "take"]
        status = subprocess.run(argv, input=request, stdout=subprocess.DEVNULL, check=False).returncode
        if not (found := self.points.archive_since(began)):
            sys.exit("the databases could not be archived")
        if status:
            self.failed.append(_note({"kind": "all", "name": "databases"}, "the archive lacks a cell"))
        return found

    def expire(self) -> None:
        """Deletes nothing unless the manifests of all remaining recovery points can be read."""
        progress("expired data to be deleted")
        stored = {*self.repository.pieces}

        def pieces(manifests: "set[str]") -> "set[str]":
            items = [item for name in manifests for item in self.repository.read_json(name)["items"]]
            return {*manifests, *(piece for item in items for piece in item["pieces"])}

        kept = {*map(manifest_name, self.points.expire())}
        # After a failure, the pieces that no manifest names are the progress of that disk or bucket.
        candidates = pieces({it for it in stored - kept if it.startswith("manifest.")}) if self.failed else stored
        self.repository.forget(candidates & stored - pieces(kept))

    def run(self) -> "dict[str, Any]":
        archive = self.archive()
        items, repository = [*self.images(), *self.buckets()], self.repository
        summary = {"name": archive["name"], "time": archive["time"], "failed": self.failed, "skipped": self.skipped}
        manifest = summary | {"format": FORMAT, "projects": self.projects, "items": items}
        repository.add_json(manifest_name(archive["name"]), manifest)
        self.points.mark(archive["name"], not self.failed)
        self.expire()
        progress("the repository's check")
        repository.run("check", "--with-cache", "--quiet")
        sent = repository.bytes_sent + archive["bytes"]
        return summary | {"items": len(items), "bytes_read": repository.bytes_read, "bytes_sent": sent}


def _release(ceph: Ceph, item: Item) -> None:
    offsite_images.remove_own(ceph, item["pool"], item["image"])


def prepare(settings: "dict[str, Any]") -> None:
    points, repository = Points(settings), Repository(settings)
    if points.has_repository():
        repository.run("cat", "config", "--no-lock")
    else:
        with Ceph(settings) as ceph, ceph.locked(settings["pools"][0]):
            if not points.has_repository():
                repository.run("init")
    # For `nines status`.
    points.all()
    points.note_prepared()


def take(settings: "dict[str, Any]", nightly: bool) -> "dict[str, Any] | None":
    points, repository, now = Points(settings), Repository(settings), int(time.time())
    await_database(BOOT_WAIT_S if nightly else 0)
    prepare(settings)
    with Ceph(settings) as ceph, ceph.locked(settings["pools"][0]):
        if os.path.exists(MARKER) or os.path.exists(RESTORING):
            sys.exit("a restore is running or was interrupted")
        # With some slack, for the clock of the host that took it.
        due = now - (now - settings["hour"] * 3600) % DAY_S - 60
        if nightly and (done := [each for each in points.all() if each["complete"] and due <= each["time"]]):
            print(f"skipped: there is {done[-1]['name']}")
            return None
        # Only a killed run can have left them.
        repository.run("unlock", "--remove-all")
        repository.load()
        summary = _Backup(settings, ceph, points, repository).run()
    if nightly and summary["failed"]:
        sys.exit(f"the recovery point is incomplete: {json.dumps(summary['failed'])}")
    return summary


def release(settings: "dict[str, Any]") -> None:
    with Ceph(settings) as ceph, ceph.locked(settings["pools"][0]):
        for pool in settings["pools"]:
            for name in ceph.names(pool):
                offsite_images.remove_own(ceph, pool, name)
