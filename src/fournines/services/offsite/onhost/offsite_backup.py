"""One off-site backup.

    lock -> archive the databases -> snapshot the disks -> copy -> manifest -> marker -> test restore -> expire -> check

The snapshots follow the archive, so a restore finds Ceph a little newer than the databases, which it can correct.
A disk or bucket that fails does not stop the others: the recovery point is then incomplete, names it, and keeps its
last good copy.
"""

import contextlib
import json
import os
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from fournines.services.backup.onhost.database_backup import BOOT_WAIT_S, await_database
from fournines.services.backup.onhost.database_restore import MARKER
from fournines.services.offsite.onhost import (
    offsite_backup_buckets,
    offsite_backup_images,
    offsite_catalog,
    offsite_images,
    offsite_queue,
)
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_plan import last_good, note
from fournines.services.offsite.onhost.offsite_points import RESTORING, Points
from fournines.services.offsite.onhost.offsite_restic import OffsiteError, Restic
from fournines.services.offsite.onhost.offsite_rule import DAY_S
from fournines.services.offsite.onhost.offsite_run import LAYOUT, TESTS, Run
from fournines.services.offsite.onhost.offsite_sample import restore_sample
from fournines.services.offsite.onhost.offsite_store import FORMAT, Store, manifest_name
from fournines.services.offsite.onhost.offsite_tasks import Dispatcher

_DATABASE_OF = {"volume": "cinder", "volume backup": "cinder", "disk": "nova", "image": "glance", "bucket": "keystone"}


def archive_databases(settings: "dict[str, Any]", points: Points) -> "tuple[dict[str, Any], bool]":
    """The archive, and whether it has every cell."""
    began = time.time()
    own = settings["archive"]
    request = json.dumps(own["settings"] | {"s3": points.s3}).encode()
    argv = [sys.executable, "-I", own["command"], "-", "take"]
    status = subprocess.run(argv, input=request, stdout=subprocess.DEVNULL, check=False).returncode
    if not (found := points.archive_since(began)):
        sys.exit("the databases could not be archived")
    return found, status == 0


def _choose_projects(run: Run) -> None:
    run.databases = offsite_catalog.databases() & {*run.settings["databases"]}
    # A cloud that is still being built has fewer.
    for name in sorted({_DATABASE_OF[each["kind"]] for each in run.previous.values()} - run.databases):
        if name in run.settings["databases"]:
            run.fail_all(name, "its database is missing")
    if "keystone" in run.databases:
        run.projects = offsite_catalog.projects()
    if wanted := run.settings["projects"]:
        run.chosen = {*wanted, *(key for key, name in run.projects.items() if name in wanted)}
        why = "services.offsite.projects names it, but Keystone lacks it"
        if run.projects:
            unknown = {*wanted} - {*run.projects, *run.projects.values()}
            run.failed += [note({"kind": "project", "name": name}, why) for name in sorted(unknown)]


def _readable_manifests(store: Store) -> "Iterator[dict[str, Any]]":
    """Newest first."""
    for point in reversed(store.points.all()):
        with contextlib.suppress(OffsiteError):
            yield store.manifest(point["name"])


def _expire(run: Run, newest: "dict[str, Any]") -> None:
    """Deletes no piece unless the manifests of all remaining recovery points can be read."""
    store = run.store
    kept = store.points.staying([] if newest["failed"] else [newest["name"]])
    store.points.expire(kept)
    pieces = defaultdict[int, set[str]](set)
    pieces[0] = {*map(manifest_name, kept), store.newest(LAYOUT), store.newest(TESTS)}
    for name in kept:
        manifest = newest if name == newest["name"] else store.manifest(name)
        for item in (*manifest["items"], *manifest.get("older", ())):
            pieces[item.get("repository", 0)].update(item["pieces"])
    numbers = sorted({*pieces, *store.points.repositories()})
    tasks = [{"do": "tidy", "repository": it, "keep": [*pieces[it]], "prefixes": run.unfinished} for it in numbers]
    for number, result in zip(numbers, run.tasks.run("expired data to be deleted", tasks), strict=True):
        if "error" in result:
            raise OffsiteError(f"repository {number}: {result['error']}")


def _back_up(run: Run) -> "dict[str, Any]":
    store = run.store
    archive, has_all_cells = archive_databases(run.settings, store.points)
    if not has_all_cells:
        run.fail_all("databases", "the archive lacks a cell")
    _choose_projects(run)
    items = [*offsite_backup_images.copy_all(run), *offsite_backup_buckets.copy_all(run)]
    summary = {"name": archive["name"], "time": archive["time"], "failed": run.failed, "skipped": run.skipped}
    manifest = summary | {"format": FORMAT, "projects": run.projects, "items": items}
    manifest["older"] = last_good(manifest, _readable_manifests(store))
    store.repository().add_json(manifest_name(archive["name"]), manifest)
    report: dict[str, Any] = {"failed": len(run.failed), "skipped": len(run.skipped)}
    if run.settings["verify_days"]:
        # A failed test restore stays a problem until the next one has ended.
        report["verified"] = store.points.last_report().get("verified")
    store.points.mark(archive["name"], not run.failed and not run.skipped)
    store.points.write_report(archive["name"], report)
    verified = restore_sample(run, items) if run.settings["verify_days"] else None
    if verified:
        report["verified"] = verified | {"failed": len(verified["failed"])}
        store.points.write_report(archive["name"], report)
    _expire(run, manifest)
    read, sent = store.transferred()
    totals = {"bytes_read": read + run.tasks.bytes_read, "bytes_sent": sent + run.tasks.bytes_sent + archive["bytes"]}
    return summary | totals | {"items": len(items), "verified": verified}


def prepare(settings: "dict[str, Any]") -> None:
    store = Store(settings)
    if store.points.has_repository(0):
        Restic(settings, 0).run("cat", "config", "--no-lock")
    else:
        with Ceph(settings) as ceph, ceph.locked(settings["pools"][0]):
            store.create([0])
    # For `nines status`.
    store.points.last_report()
    store.points.note_prepared()


def _taken_tonight(settings: "dict[str, Any]", points: Points) -> str:
    """A recovery point from since the scheduled hour that another attempt would not improve."""
    now = int(time.time())
    # With some slack, for the clock of the host that took it.
    due = now - (now - settings["hour"] * 3600) % DAY_S - 60
    report = points.last_report()
    whole = report["name"] if report.get("failed") == 0 else None
    recent = [each for each in points.all() if due <= each["time"]]
    return next((each["name"] for each in reversed(recent) if each["complete"] or each["name"] == whole), "")


def take(settings: "dict[str, Any]", nightly: bool) -> "dict[str, Any] | None":
    store = Store(settings)
    await_database(BOOT_WAIT_S if nightly else 0)
    prepare(settings)
    with Ceph(settings) as ceph, ceph.locked(settings["pools"][0]), offsite_queue.opened(ceph, "backup") as queue:
        if os.path.exists(MARKER) or os.path.exists(RESTORING):
            sys.exit("a restore is running or was interrupted")
        if nightly and (name := _taken_tonight(settings, store.points)):
            print(f"skipped: there is {name}")
            return None
        queue.drain()
        # Only a killed run can have left them.
        for number in store.points.repositories():
            Restic(settings, number).run("unlock", "--remove-all")
        previous = next(_readable_manifests(store), dict[str, Any]())
        summary = _back_up(Run(settings, ceph, store, Dispatcher(settings, ceph, queue), previous))
    if nightly and summary["failed"]:
        sys.exit(f"the recovery point is incomplete: {json.dumps(summary['failed'][:20])}")
    return summary


def release(settings: "dict[str, Any]") -> None:
    with Ceph(settings) as ceph, ceph.locked(settings["pools"][0]):
        for pool in settings["pools"]:
            for name in ceph.names(pool):
                offsite_images.remove_own(ceph, pool, name)
