"""The hosts' part of an off-site restore. No customer's image or object is ever overwritten.

A request has `point`, and optionally `items`: positions in its manifest, by default all. A result has an object for
each item, by position; `error` says why it failed.
"""

import contextlib
import importlib
import subprocess
from collections.abc import Callable, Collection, Generator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fournines.services.backup.onhost.backup_dump import progress
from fournines.services.offsite.onhost import offsite_buckets, offsite_images
from fournines.services.offsite.onhost.offsite_catalog import Item
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_gateway import Gateway
from fournines.services.offsite.onhost.offsite_points import Points
from fournines.services.offsite.onhost.offsite_repository import OffsiteError, Repository

Results = dict[int, dict[str, Any]]


class Restore:
    def __init__(self, settings: "dict[str, Any]", request: "dict[str, Any]") -> None:
        self._settings, self._request, self._repository = settings, request, Repository(settings)
        manifest = self._repository.manifest(request["point"])
        self._projects: dict[str, str] = manifest["projects"]
        self._items = {at: manifest["items"][at] for at in request.get("items", range(len(manifest["items"])))}

    def _each(self, what: str, work: "Callable[[Item], dict[str, Any]]", which: "Collection[int]") -> Results:
        def attempt(at: int) -> "dict[str, Any]":
            try:
                return work(self._items[at])
            except OffsiteError as error:
                # Exits if the store is unreachable, which is no damage.
                Points(self._settings).all()
                return {"error": str(error)}

        found: Results = {}
        threads = ThreadPoolExecutor(self._settings["streams"])
        try:
            for at, result in zip(which, threads.map(attempt, which), strict=True):
                found[at] = result
                progress(f"{what} ({len(found)} of {len(which)} done)")
        finally:
            threads.shutdown(cancel_futures=True)
        return found

    @contextlib.contextmanager
    def _ceph(self) -> "Generator[Ceph]":
        """Waits for the transfer of a killed `nines`, which may still be writing to the same image."""
        with Ceph(self._settings) as ceph, ceph.locked(self._settings["pools"][0], "restore"):
            yield ceph

    def _check(self, item: Item) -> "dict[str, Any]":
        for piece in item["pieces"]:
            with self._repository.read(piece):
                pass
        return {}

    def check(self) -> Results:
        """Reads and authenticates every piece."""
        return self._each("the data to be checked", self._check, self._items)

    def import_images(self) -> Results:
        """Creates the missing images under their own names, and checks the buckets' pieces."""
        with self._ceph() as ceph:
            existing = {pool: {*ceph.names(pool)} for pool in self._settings["pools"]}

            def restore(item: Item) -> "dict[str, Any]":
                if item["kind"] == "bucket":
                    return self._check(item)
                if (pool := item["pool"]) not in existing:
                    raise OffsiteError(f"the cloud file has no backend with the pool {pool}")
                if item["image"] in existing[pool]:
                    return {"existed": True}
                staged = offsite_images.stage(ceph, self._repository, item, snapshots=True)
                with ceph.pool(pool) as ioctx:
                    for name, text in item.get("objects", {}).items():
                        ioctx.write_full(name, text.encode())
                    ceph.rbd.RBD().rename(ioctx, staged, item["image"])
                return {}

            return self._each("the disks and images", restore, self._items)

    def import_buckets(self) -> Results:
        """`into`: another project than their own."""
        found: Results = {}
        buckets = {at: item for at, item in self._items.items() if item["kind"] == "bucket"}
        gateway = Gateway(self._settings, Ceph(self._settings).login)
        for owner in sorted({item["project"] for item in buckets.values()}):
            own, project = [at for at in buckets if buckets[at]["project"] == owner], self._request.get("into", owner)
            gateway.ensure_user(project, self._projects.get(project) or project, buckets[own[0]]["quota"])
            if gateway.user(project)["suspended"]:
                why = f"the objects of {project} are suspended: enable that project, or restore --into another"
                found |= {at: {"error": why} for at in own}
                continue
            with gateway.owner(project) as (login, _):

                def restore(item: Item, login: Any = login, project: str = project) -> "dict[str, Any]":
                    return offsite_buckets.restore(self._repository, gateway, login, item, project)

                found |= self._each(f"the buckets of {owner}", restore, own)
        return found

    def fill(self) -> Results:
        """Replaces the content of the image `pool`/`image`, which the caller has just created as a volume."""
        pool, name = self._request["pool"], self._request["image"]
        with self._ceph() as ceph:

            def fill(item: Item) -> "dict[str, Any]":
                offsite_images.remove_own(ceph, pool, name)
                with ceph.image(pool, name) as image:
                    if image is None:
                        raise OffsiteError(f"{pool}/{name} does not exist")
                    size = image.size()
                    image.resize(0)
                offsite_images.fill(ceph, self._repository, item, pool, name, snapshots=False)
                # A guest's disk need not be whole GiB.
                with ceph.image(pool, name) as image:
                    if item["kind"] == "disk" and image.size() < size:
                        image.resize(size)
                return {}

            return self._each("the volume's data", fill, self._items)

    def upload(self) -> Results:
        """Sends an image's data to Glance: `url`, `token`, `authority`."""
        requests: Any = importlib.import_module("requests")
        headers = {"X-Auth-Token": self._request["token"], "Content-Type": "application/octet-stream"}
        with self._ceph() as ceph:

            def upload(item: Item) -> "dict[str, Any]":
                staged = offsite_images.stage(ceph, self._repository, item, snapshots=False)
                argv = ["rbd", *ceph.login, "export", "--no-progress", f"{item['pool']}/{staged}", "-"]
                try:
                    with subprocess.Popen(argv, stdout=subprocess.PIPE) as rbd:
                        output: Any = rbd.stdout
                        data = iter(lambda: output.read(1 << 20), b"")
                        how = {"headers": headers, "verify": self._request["authority"], "timeout": 900}
                        requests.put(self._request["url"], data, **how).raise_for_status()
                except requests.RequestException as error:
                    raise OffsiteError(f"the upload to Glance failed: {error}") from error
                finally:
                    with contextlib.suppress(OffsiteError):
                        offsite_images.discard(ceph, item["pool"], staged)
                if rbd.returncode:
                    raise OffsiteError(f"rbd export failed with exit {rbd.returncode}")
                return {}

            return self._each("the image's data", upload, self._items)
