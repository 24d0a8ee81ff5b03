"""Runs inside the sandbox of bench_offsite.py, with the hosts' modules bundled. Prints one phase's figures as JSON.

Each volume has 1 GiB, Cinder's smallest size, with 64 KiB of data, and gets 64 KiB more before the measured night.
A list stands in for the databases, so a night has no archive of them. It includes the test restore and the expiry.
"""

# ruff: noqa: S101
import contextlib
import json
import os
import resource
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest import mock

from fournines.services.offsite.onhost import offsite_backup, offsite_catalog, offsite_images, offsite_staging
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_plan import REPOSITORY_BYTES
from fournines.services.offsite.onhost.offsite_points import Points
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restore import Restore
from fournines.services.offsite.onhost.offsite_store import Store

SETTINGS = json.loads(Path("/etc/fournines/offsite.json").read_text())
POOL = SETTINGS["pools"][0]
CHANGE = 64 << 10
MIB = 1 << 20


def settings(folder: str) -> dict[str, Any]:
    more = {"projects": None, "databases": ["cinder"], "backends": {}, "cells": {}, "gateway": None, "verify_days": 30}
    return SETTINGS | more | {"s3": SETTINGS["s3"] | {"prefix": f"{folder}/"}}


def names(count: str) -> list[str]:
    return [f"volume-{count}-{number}" for number in range(int(count))]


def each_volume(count: str, work: Callable[[Ceph, str], None]) -> None:
    with Ceph(SETTINGS) as ceph, ThreadPoolExecutor(8) as threads:
        [*threads.map(lambda name: work(ceph, name), names(count))]


def write(ceph: Ceph, name: str, offset: int = CHANGE, length: int = CHANGE) -> None:
    with ceph.image(POOL, name) as image:
        image.write(os.urandom(length), offset)


def create(ceph: Ceph, name: str) -> None:
    with ceph.pool(POOL) as ioctx:
        ceph.rbd.RBD().create(ioctx, name, 1 << 30)
    write(ceph, name, 0)


def megabytes() -> float:
    """Of the largest process."""
    return max(resource.getrusage(who).ru_maxrss for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)) / 1000


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def night(count: str) -> dict[str, float]:
    def archive(_: object, points: Any) -> tuple[dict[str, Any], bool]:
        name = f"test-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}-c1.tar.age"
        points._store.touch(name)
        return {"name": name, "time": int(time.time()), "bytes": 0}, True

    def take() -> None:
        summary = offsite_backup.take(settings(count), nightly=False)
        assert summary
        assert (summary["items"], summary["failed"], summary["verified"]["failed"]) == (int(count), [], []), summary

    items = [offsite_catalog._item("volume", name, "p", name, POOL, name, {}) for name in names(count)]
    catalog = {"databases": lambda: {"cinder"}, "volumes": lambda _: items, "volume_backups": list}
    with (
        mock.patch.multiple(offsite_catalog, **catalog),
        mock.patch.multiple(offsite_backup, archive_databases=archive, await_database=lambda _: None),
    ):
        return {"seconds": timed(take), "megabytes": megabytes(), "streams": SETTINGS["streams"]}


def restore(count: str) -> dict[str, float]:
    own = settings(count)
    manifest = Store(own).manifest(Points(own).all()[-1]["name"])
    manifest["items"] = [each | {"image": f"{each['image']}.copy"} for each in manifest["items"]]

    def run() -> None:
        assert [*Restore(own, {"point": ""}).import_images().values()] == [{}] * int(count)

    with mock.patch.object(Store, "manifest", return_value=manifest):
        return {"seconds": timed(run), "megabytes": megabytes(), "streams": SETTINGS["streams"]}


def cinder() -> dict[str, float]:
    """The mean of incremental backups by Cinder's S3 driver, as many at once as ours. That leaves out its API, its
    database and the attachment."""
    objects: Any = import_module("cinder.objects")
    objects.register_all()
    s3: Any = import_module("cinder.backup.drivers.s3")
    rbd: Any = import_module("os_brick.initiator.linuxrbd")
    store = SETTINGS["s3"]
    options = {"endpoint_url": store["endpoint"], "store_access_key": store["access_key"]}
    for name, value in (options | {"store_secret_key": store["secret_key"], "store_bucket": store["bucket"]}).items():
        s3.CONF.set_override(f"backup_s3_{name}", value)
    s3.CONF.set_override("backup_s3_enable_progress_timer", False)
    count = str(2 * SETTINGS["streams"])
    done: dict[str, Any] = {}

    def back_up(ceph: Ceph, name: str) -> None:
        driver = s3.S3BackupDriver(None)
        driver.db = mock.Mock(volume_get=lambda *_: {"size": 1})
        fields = {"volume_id": name, "container": None, "size": 1, "status": "creating", "created_at": ""}
        labels = {"display_name": "", "display_description": ""}
        backup = mock.MagicMock(id=os.urandom(8).hex(), parent_id=name if name in done else None, **fields, **labels)
        backup.__getitem__ = lambda own, key: getattr(own, key)
        with ceph.image(POOL, name) as image:
            driver.backup(
                backup, rbd.RBDVolumeIOWrapper(rbd.RBDImageMetadata(image, POOL, "", "")), backup_metadata=False
            )
        done[name] = backup

    def all_volumes() -> None:
        with Ceph(SETTINGS) as ceph, ThreadPoolExecutor(SETTINGS["streams"]) as threads:
            [*threads.map(lambda name: back_up(ceph, name), names(count))]

    with (
        mock.patch("cinder.volume.volume_utils.notify_about_backup_usage"),
        mock.patch.object(objects.Backup, "get_by_id", lambda _, key: done[key]),
        mock.patch("eventlet.tpool.execute", lambda call, *words, **named: call(*words, **named)),
        # It expects Cinder's own proxy of an image. Nothing is written.
        mock.patch.object(rbd.RBDVolumeIOWrapper, "close", return_value=None),
    ):
        each_volume(count, create)
        all_volumes()
        each_volume(count, write)
        return {"seconds": timed(all_volumes) / int(count)}


def index() -> dict[str, float]:
    """A repository with as many blobs as REPOSITORY_BYTES have, and the rate of one stream of random data in it."""
    own = settings("index")
    Store(own).create([0])
    repository = Repository(own)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        for number in range(REPOSITORY_BYTES // MIB):
            path = Path(folder, str(number % 512), str(number))
            path.parent.mkdir(exist_ok=True)
            path.write_text(str(number))
        repository.restic.run("backup", "--quiet", "--no-scan", folder)
    repository.restic.run("forget", "latest")
    repository.add_json("small", 0)
    start = min(timed(lambda: repository.read_json("small")) for _ in range(3))
    size = 256 * MIB
    with Ceph(own) as ceph:
        create(ceph, "large")
        write(ceph, "large", 0, size)
        item = offsite_images.snapshot(ceph, {"kind": "volume", "pool": POOL, "image": "large"})
        copies: list[Any] = []
        backup = timed(lambda: copies.extend(offsite_images.copy_batch(ceph, repository, [item])))
        errors: dict[Any, str] = {}
        places = {(POOL, "large.copy"): copies[0]}
        restored = timed(lambda: errors.update(offsite_staging.stage(ceph, repository, places, snapshots=False)))
        assert not errors, errors
    rates = {"backup_s_per_byte": (backup - start) / size, "restore_s_per_byte": (restored - start) / size}
    return {"start_s": start, **rates}


PHASES: dict[str, Callable[..., object]] = {
    "fill": lambda count: each_volume(count, create),
    "change": lambda count: each_volume(count, write),
    **{each.__name__: each for each in (night, restore, cinder, index)},
}

if __name__ == "__main__":
    # A large piece's export runs it.
    sys.argv[0] = "/usr/local/sbin/fournines-offsite"
    with open(os.devnull, "w") as progress, contextlib.redirect_stderr(progress):
        print(json.dumps(PHASES[sys.argv[1]](*sys.argv[2:])))
