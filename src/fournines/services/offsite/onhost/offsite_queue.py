"""Spreads a job's tasks over the storage hosts, through objects in Ceph.

    KIND              the current run's ID and its number of tasks
    KIND.N            a task; whoever holds its lock runs it
    KIND.N.result     the run's ID and the task's result
    worker.HOST       rewritten by a worker that is ready

The job also runs tasks itself, so it needs no worker. A dead worker's lock expires, and another one repeats the task.
"""

import contextlib
import json
import threading
import time
import uuid
from collections.abc import Callable, Generator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fournines.services.backup.onhost.backup_dump import progress
from fournines.services.offsite.onhost.offsite_ceph import Ceph, lease

KINDS = ("backup", "restore")
POLL_S = 10
_POOL = "backups"
"""No compute host can write to it."""
_NAMESPACE = "fournines-offsite"
_READY_S = 6 * POLL_S
Task = dict[str, Any]
Runner = Callable[[Task], Any]


class Queue:
    def __init__(self, ceph: Ceph, ioctx: Any, kind: str) -> None:
        self._ceph = ceph
        self._ioctx = ioctx
        self._kind = kind

    def _get(self, name: str) -> Any:
        return self._ceph.read_json(self._ioctx, name) or {}

    def _put(self, name: str, value: object) -> None:
        self._ioctx.write_full(name, json.dumps(value).encode())

    def announce(self, host: str) -> None:
        self._put(f"worker.{host}", {"time": time.time()})

    def ready(self, workers: "Sequence[str]") -> int:
        return sum(time.time() - self._get(f"worker.{host}").get("time", 0) < _READY_S for host in workers)

    def current(self) -> "dict[str, Any] | None":
        header = self._get(self._kind)
        return header if header.get("run") else None

    def _result(self, run: str, number: int) -> "dict[str, Any] | None":
        found = self._get(f"{self._kind}.{number}.result")
        return found if found.get("run") == run else None

    def work(self, header: "dict[str, Any]", runner: Runner, done: "set[int]", stop: threading.Event) -> None:
        """Runs each task that nobody else has. Adds those with a result to `done`."""
        run = header["run"]
        for number in range(header["tasks"]):
            if stop.is_set():
                return
            if number in done:
                continue
            name = f"{self._kind}.{number}"
            with lease(self._ceph, self._ioctx, name, "task") as held:
                if not held:
                    continue
                if self._get(self._kind).get("run") != run:
                    return
                if self._result(run, number) is None:
                    self._put(f"{name}.result", {"run": run, "result": runner(self._get(name))})
                done.add(number)

    def drain(self) -> None:
        """Ends the run of a job that was killed, and waits for its tasks. The caller holds the job's lock."""
        tasks = self._get(self._kind).get("tasks", 0)
        self._put(self._kind, {"tasks": tasks})
        for number in range(tasks):
            name = f"{self._kind}.{number}"
            while True:
                with lease(self._ceph, self._ioctx, name, "task") as held:
                    if held:
                        break
                progress(f"a task of the previous off-site {self._kind} to finish")
                time.sleep(POLL_S)
            for each in (name, f"{name}.result"):
                with contextlib.suppress(self._ceph.rados.ObjectNotFound):
                    self._ioctx.remove_object(each)
        self._put(self._kind, {"tasks": 0})

    def run(self, what: str, tasks: "Sequence[Task]", runner: Runner, streams: int) -> "list[Any]":
        """The tasks' results. The caller holds the job's lock."""
        self.drain()
        header = {"run": uuid.uuid4().hex, "tasks": len(tasks)}
        for number, task in enumerate(tasks):
            self._put(f"{self._kind}.{number}", task)
        self._put(self._kind, header)
        done: set[int] = set()
        stop = threading.Event()

        def reporting(task: Task) -> Any:
            progress(f"{what} ({len(done)} of {len(tasks)} batches done)")
            return runner(task)

        def stream() -> None:
            try:
                pause = 0.01
                while True:
                    self.work(header, reporting, done, stop)
                    if len(done) == len(tasks) or stop.wait(pause):
                        return
                    pause = min(2 * pause, POLL_S)
            finally:
                stop.set()

        threads = ThreadPoolExecutor(streams)
        try:
            for each in [threads.submit(stream) for _ in range(streams)]:
                each.result()
        finally:
            stop.set()
            self._put(self._kind, {"tasks": len(tasks)})
            threads.shutdown()
        results = [self._get(f"{self._kind}.{number}.result")["result"] for number in range(len(tasks))]
        self.drain()
        return results


@contextlib.contextmanager
def opened(ceph: Ceph, kind: str) -> "Generator[Queue]":
    with ceph.pool(_POOL) as ioctx:
        ioctx.set_namespace(_NAMESPACE)
        yield Queue(ceph, ioctx, kind)
