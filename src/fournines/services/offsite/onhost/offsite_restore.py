"""The hosts' part of an off-site restore. No customer's image or object is ever overwritten.

A request has `point`, and optionally `items`: positions in its manifest, by default all. With `last_good`,
the manifest is that of `with_last_good`. A result has an object for
each item, by position; `error` says why it failed.
"""

import contextlib
import importlib
import subprocess
from collections.abc import Callable, Generator
from typing import IO, Any

from fournines.services.offsite.onhost import offsite_bucket_restore, offsite_images, offsite_queue, offsite_staging
from fournines.services.offsite.onhost.offsite_bucket_restore import ACCESS_SETTINGS, entries
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_gateway import Gateway, client
from fournines.services.offsite.onhost.offsite_plan import Item, batches, good_copies, key_of, with_last_good
from fournines.services.offsite.onhost.offsite_restic import OffsiteError
from fournines.services.offsite.onhost.offsite_run import concurrently
from fournines.services.offsite.onhost.offsite_store import Store
from fournines.services.offsite.onhost.offsite_tasks import Dispatcher

Results = dict[int, dict[str, Any]]


def manifest(store: Store, point: str, *, last_good: bool) -> "dict[str, Any]":
    found = store.manifest(point)
    return with_last_good(found) if last_good else found


class Restore:
    def __init__(self, settings: "dict[str, Any]", request: "dict[str, Any]") -> None:
        self._settings = settings
        self._request = request
        self._store = Store(settings)
        self._last_good = request.get("last_good", False)
        found = manifest(self._store, request["point"], last_good=self._last_good)
        self._time: int = found["time"]
        self._projects: dict[str, str] = found["projects"]
        self._items = [found["items"][at] | {"at": at} for at in request.get("items", range(len(found["items"])))]

    def _failure(self, error: object) -> "dict[str, Any]":
        """Exits if the store is unreachable, which is no damage."""
        self._store.points.require_reachable()
        return {"error": str(error)}

    def _each(self, what: str, work: "Callable[[Item], dict[str, Any]]", items: "list[Item]") -> Results:
        def attempt(item: Item) -> "tuple[int, dict[str, Any]]":
            try:
                return item["at"], work(item)
            except OffsiteError as error:
                return item["at"], self._failure(error)

        return dict(concurrently(what, attempt, items, self._settings["streams"]))

    @contextlib.contextmanager
    def _ceph(self) -> "Generator[Ceph]":
        """Waits for the transfer of a killed `nines`, which may still be writing to the same image."""
        with Ceph(self._settings) as ceph, ceph.locked(self._settings["pools"][0], "restore"):
            yield ceph

    def _check(self, items: "list[Item]") -> Results:
        def read(_at: int, _piece: str, data: "IO[bytes]") -> None:
            while data.read(1 << 20):
                pass

        def of_batch(batch: "tuple[int, list[Item]]") -> Results:
            chains: dict[int, list[str]] = {each["at"]: each["pieces"] for each in batch[1]}
            try:
                failed = self._store.repository(batch[0]).read_chains(chains, read)
            except OffsiteError as error:
                failed = dict.fromkeys(chains, str(error))
            if failed:
                self._store.points.require_reachable()
            return {at: {"error": failed[at]} if at in failed else {} for at in chains}

        done = concurrently("the batches to be checked", of_batch, [*batches(items)], self._settings["streams"])
        return {at: result for each in done for at, result in each.items()}

    def check(self) -> Results:
        """Reads and authenticates every piece."""
        return self._check(self._items)

    def import_images(self) -> Results:
        """Creates the missing images under their own names, and checks the buckets' pieces."""
        found = self._check([each for each in self._items if each["kind"] == "bucket"])
        missing: list[Item] = []
        with self._ceph() as ceph, offsite_queue.opened(ceph, "restore") as queue:
            queue.drain()
            existing = {pool: {*ceph.names(pool)} for pool in self._settings["pools"]}
            for item in (each for each in self._items if each["kind"] != "bucket"):
                if item["pool"] not in existing:
                    found[item["at"]] = {"error": f"the cloud file has no backend with the pool {item['pool']}"}
                elif item["image"] in existing[item["pool"]]:
                    found[item["at"]] = {"existed": True}
                else:
                    missing.append(item)
                    existing[item["pool"]].add(item["image"])
            results = Dispatcher(self._settings, ceph, queue).on_items("the disks and images", "import", missing)
        return found | {item["at"]: result or {} for item, result in results}

    def _later_copies(self, buckets: "list[Item]") -> "dict[str, list[Item]]":
        """Key -> the bucket in later recovery points, oldest first. If one is damaged, nothing is shared."""
        found: dict[str, list[Item]] = {key_of(each): [] for each in buckets}
        for point in self._store.points.all():
            if buckets and point["time"] > self._time:
                copies: dict[str, Item]
                try:
                    copies = good_copies(self._store.manifest(point["name"]))
                except OffsiteError:
                    copies = {key_of(each): each | {"time": point["time"], "hidden": ["all"]} for each in buckets}
                for key, item in copies.items():
                    if key in found and item["time"] > self._time:
                        found[key].append(item)
        return found

    def _restore_bucket(self, gateway: Gateway, s3: Any, item: Item, project: str, later: "list[Item]") -> Item:
        def index(copy: Item) -> Any:
            return self._store.repository(copy.get("repository", 0)).read_json(copy["pieces"][0])

        wanted = entries(index(item), last_good=self._last_good)
        newest: dict[str, Any] = {}
        for copy in {each["pieces"][0]: each for each in later}.values():
            try:
                own = index(copy)
            except OffsiteError:
                own = {"objects": {}, "older": wanted}
            newest |= {key: entry for key, entry in own["objects"].items() if key in wanted}
            # Their grants could not be read.
            newest |= {key: [*entry[:4], {}] for key, entry in own.get("older", {}).items() if key in wanted}
        if later:
            settings = {name: it for name, it in item["settings"].items() if name not in ACCESS_SETTINGS}
            settings |= {name: it for name, it in later[-1]["settings"].items() if name in ACCESS_SETTINGS}
            item = item | {"settings": settings, "hidden": later[-1].get("hidden")}
        repository = self._store.repository(item.get("repository", 0))
        return offsite_bucket_restore.restore(repository, gateway, s3, item, project, wanted, newest)

    def _buckets_of(self, gateway: Gateway, buckets: "list[Item]", later: "dict[str, list[Item]]") -> Results:
        owner = buckets[0]["project"]
        project = self._request.get("into", owner)
        if gateway.ensure_user(project, self._projects.get(project) or project) or self._request.get("whole"):
            gateway.set_quota(project, buckets[0]["quota"])
        if gateway.user(project)["suspended"]:
            raise OffsiteError(
                f"the objects of {project} are suspended: enable that project, or restore --into another"
            )
        with gateway.owner(project) as (login, _):
            s3 = client(login)

            def restore(item: Item) -> "dict[str, Any]":
                return self._restore_bucket(gateway, s3, item, project, later[key_of(item)])

            return self._each(f"the buckets of {owner}", restore, buckets)

    def import_buckets(self) -> Results:
        """`into`: another project than their own. `whole`: the whole cloud returns, and so do its quotas."""
        found: Results = {}
        buckets = [each for each in self._items if each["kind"] == "bucket"]
        gateway = Gateway(self._settings, Ceph(self._settings).login)
        later = self._later_copies(buckets)
        for owner in sorted({each["project"] for each in buckets}):
            own = [each for each in buckets if each["project"] == owner]
            try:
                found |= self._buckets_of(gateway, own, later)
            except OffsiteError as error:
                found = {each["at"]: self._failure(error) for each in own} | found
        return found

    def fill(self) -> Results:
        """Replaces the content of the image `pool`/`image`, which the caller has just created as a volume."""
        place = (self._request["pool"], self._request["image"])
        with self._ceph() as ceph:

            def fill(item: Item) -> "dict[str, Any]":
                offsite_images.remove_own(ceph, *place)
                with ceph.image(*place) as image:
                    if image is None:
                        raise OffsiteError(f"{'/'.join(place)} does not exist")
                    size = image.size()
                    image.resize(0)
                repository = self._store.repository(item.get("repository", 0))
                if failed := offsite_staging.fill(ceph, repository, {place: item}, snapshots=False):
                    raise OffsiteError(failed[place])
                # A guest's disk need not be whole GiB.
                with ceph.image(*place) as image:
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
                place = offsite_staging.staging_place(item)
                repository = self._store.repository(item.get("repository", 0))
                if failed := offsite_staging.stage(ceph, repository, {place: item}, snapshots=False):
                    raise OffsiteError(failed[place])
                argv = ["rbd", *ceph.login, "export", "--no-progress", "/".join(place), "-"]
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
                        offsite_staging.discard(ceph, *place)
                if rbd.returncode:
                    raise OffsiteError(f"rbd export failed with exit {rbd.returncode}")
                return {}

            return self._each("the image's data", upload, self._items)
