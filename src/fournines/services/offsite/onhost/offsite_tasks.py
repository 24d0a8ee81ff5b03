"""The tasks of the queue, and the storage hosts' worker that runs them.

A task has `do`, `repository`, and `hosts`: how many share the bandwidth.
"""

import os
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fournines.services.offsite.onhost import offsite_images, offsite_queue, offsite_staging, offsite_verify
from fournines.services.offsite.onhost.offsite_ceph import Ceph
from fournines.services.offsite.onhost.offsite_plan import Item, batches
from fournines.services.offsite.onhost.offsite_points import Points
from fournines.services.offsite.onhost.offsite_queue import KINDS, POLL_S, Queue, Task
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restic import OffsiteError

_RETRY_S = 600
_OF_BATCHES: "dict[str, Callable[[Ceph, Repository, Sequence[Item]], Sequence[Item | None]]]" = {
    "copy": offsite_images.copy_batch,
    "import": offsite_staging.import_batch,
    "verify": offsite_verify.images,
}


def _tidy(repository: Repository, task: Task) -> None:
    """Deletes all pieces but `keep` and those with one of the `prefixes`."""
    keep = {*task["keep"]}
    prefixes = tuple(task["prefixes"])
    # A worker that died in this run may have left one.
    repository.restic.run("unlock", "--remove-all")
    repository.retain(lambda name: name in keep or name.startswith(prefixes))
    repository.restic.run("check", "--with-cache", "--quiet")


def perform(settings: "dict[str, Any]", ceph: Ceph, task: Task) -> "dict[str, Any]":
    """`results` or an `error`, and the bytes that were `read` and `sent`.

    Exits if the store is unreachable, which is no fault of the items, and at which restic retries for 15 minutes."""
    repository = Repository(settings | {"hosts": task["hosts"]}, task["repository"])
    found: dict[str, Any] = {"results": []}
    try:
        repository.load()
        if task["do"] == "tidy":
            _tidy(repository, task)
        else:
            found["results"] = _OF_BATCHES[task["do"]](ceph, repository, task["items"])
    except OffsiteError as error:
        found["error"] = str(error)
    if "error" in found or any(each and "error" in each for each in found["results"]):
        Points(settings).require_reachable()
    return found | {"read": repository.bytes_read, "sent": repository.bytes_sent}


class Dispatcher:
    """The job's end of the queue."""

    def __init__(self, settings: "dict[str, Any]", ceph: Ceph, queue: Queue) -> None:
        self._settings = settings
        self._ceph = ceph
        self._queue = queue
        self.bytes_read = 0
        self.bytes_sent = 0

    def run(self, what: str, tasks: "Sequence[Task]") -> "list[dict[str, Any]]":
        hosts = 1 + self._queue.ready(self._settings["workers"]) if len(tasks) > self._settings["streams"] else 1
        shared = [each | {"hosts": hosts} for each in tasks]
        streams = self._settings["streams"]
        found = self._queue.run(what, shared, lambda task: perform(self._settings, self._ceph, task), streams)
        self.bytes_read += sum(each["read"] for each in found)
        self.bytes_sent += sum(each["sent"] for each in found)
        return found

    def on_items(self, what: str, do: str, items: "Sequence[Item]") -> "list[tuple[Item, Item | None]]":
        """Each item with its result, in any order."""
        tasks: list[Task] = [{"do": do, "repository": number, "items": own} for number, own in batches(items)]
        pairs: list[tuple[Item, Item | None]] = []
        for task, found in zip(tasks, self.run(what, tasks), strict=True):
            results = found["results"] or [{"error": found["error"]} for _ in task["items"]]
            pairs += zip(task["items"], results, strict=True)
        return pairs


def help_out(settings: "dict[str, Any]", ceph: Ceph, queue: Queue, seen: "dict[str, set[int]]") -> None:
    """Runs the current run's free tasks. `seen`: those that are done, by run."""
    if (header := queue.current()) is None:
        seen.clear()
        return
    done = seen.setdefault(header["run"], set())
    # A host without a route to the store must take no task.
    Points(settings).require_reachable()
    stop = threading.Event()

    def stream() -> None:
        try:
            queue.work(header, lambda task: perform(settings, ceph, task), done, stop)
        except BaseException:
            stop.set()
            raise

    with ThreadPoolExecutor(settings["streams"]) as threads:
        for each in [threads.submit(stream) for _ in range(settings["streams"])]:
            each.result()


def work(settings: "dict[str, Any]") -> None:
    """Never returns. A restore does not wait for a backup."""
    while True:
        try:
            Points(settings).require_reachable()
            break
        except SystemExit as error:
            print(error, file=sys.stderr, flush=True)
            time.sleep(_RETRY_S)
    ended: list[BaseException] = []

    def serve(ceph: Ceph, kind: str) -> None:
        try:
            with offsite_queue.opened(ceph, kind) as queue:
                seen: dict[str, set[int]] = {}
                while True:
                    help_out(settings, ceph, queue, seen)
                    time.sleep(POLL_S)
        except BaseException as error:
            ended.append(error)

    with Ceph(settings) as ceph, offsite_queue.opened(ceph, KINDS[0]) as queue:
        for kind in KINDS:
            threading.Thread(target=serve, args=(ceph, kind), daemon=True).start()
        while not ended:
            queue.announce(settings["host"])
            time.sleep(POLL_S)
        print(ended[0], file=sys.stderr, flush=True)
        # Other threads still use the connection.
        os._exit(1)
