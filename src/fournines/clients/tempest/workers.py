"""Hands test classes to worker processes as they become free, and reads their results as a stream."""

from __future__ import annotations

import contextlib
import json
import os
import re
import selectors
import signal
import subprocess
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

from fournines.clients.tempest import STAGE
from fournines.clients.tempest.results import Result, cause, one_line
from fournines.clients.tempest.selection import Group
from fournines.errors import NinesError
from fournines.events import Event, Observer

_KEEP_PROJECTS = re.compile("object_storage|encrypt")
"""Classes whose projects stay until the cleanup, which can delete containers and secrets only from within them."""


@dataclass(frozen=True, slots=True)
class Launch:
    """How to start a worker."""

    argv: Sequence[str]
    environment: Callable[[int, bool], Mapping[str, str]]
    """The whole environment, from the worker's number and whether it runs with validation."""
    folder: Path
    """The working directory."""
    log: Path
    """Receives what workers print."""


@dataclass(slots=True)
class _Worker:
    number: int
    validation: bool
    process: subprocess.Popen[bytes]
    jobs: IO[bytes]
    messages: IO[bytes]
    group: Group
    started: bool = False
    unreported: list[str] = field(default_factory=list[str])
    current: str = ""
    partial: bytes = b""
    """The start of a message."""


def run_groups(
    groups: Sequence[Group], launch: Launch, concurrency: int, record: Callable[[Result], None], observer: Observer
) -> None:
    """Run all groups, and call `record` with each result. No worker survives this call.

    Raises NinesError if a worker does not start. One that dies later fails its class, and is replaced.
    """
    pool = _Pool(groups, launch, record, observer)
    try:
        pool.run(concurrency)
    finally:
        pool.close()


class _Pool:
    def __init__(
        self, groups: Sequence[Group], launch: Launch, record: Callable[[Result], None], observer: Observer
    ) -> None:
        self._waiting = deque(groups)
        self._launch, self._record, self._observer = launch, record, observer
        self._selector = selectors.DefaultSelector()
        self._workers: dict[int, _Worker] = {}
        self._total = sum(len(group.methods) for group in groups)
        self._done = self._failed = 0

    def run(self, concurrency: int) -> None:
        began = time.monotonic()
        self._observer(Event("start", STAGE, f"{self._total} tests, {concurrency} classes at a time"))
        for number in range(concurrency):
            self._start(number)
        while self._workers:
            for key, _ in self._selector.select(1):
                self._read(key.data)
            running = ", ".join(_short(each.current) for each in self._workers.values())
            if running:
                text = f"tests: {self._counts()}; last seen: {running}"
                self._observer(Event("wait", STAGE, text, seconds=time.monotonic() - began))
        self._observer(
            Event("fail" if self._failed else "done", STAGE, self._counts(), seconds=time.monotonic() - began)
        )

    def close(self) -> None:
        for worker in list(self._workers.values()):
            self._stop(worker)
        self._selector.close()

    def _counts(self) -> str:
        return f"{self._done}/{self._total} done, {self._failed} failed"

    def _start(self, number: int) -> None:
        """Start a worker for the next group, if there is one."""
        if not self._waiting:
            return
        group = self._waiting.popleft()
        with open(self._launch.log, "ab") as log:
            # A session of its own: Ctrl-C reaches only nines, and one signal kills a worker with its children.
            process = subprocess.Popen(
                self._launch.argv,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=self._launch.folder,
                env=self._launch.environment(number, group.validation),
                start_new_session=True,
            )
        assert process.stdin and process.stdout  # noqa: S101, PT018 - for the type checker
        worker = _Worker(number, group.validation, process, process.stdin, process.stdout, group, current=group.name)
        self._selector.register(worker.messages, selectors.EVENT_READ, worker)
        self._workers[number] = worker

    def _stop(self, worker: _Worker) -> None:
        del self._workers[worker.number]
        self._selector.unregister(worker.messages)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(worker.process.pid, signal.SIGKILL)
        worker.process.wait()
        worker.messages.close()
        with contextlib.suppress(BrokenPipeError):
            worker.jobs.close()

    def _read(self, worker: _Worker) -> None:
        data = os.read(worker.messages.fileno(), 1 << 16)
        if not data:
            self._died(worker)
        *lines, worker.partial = (worker.partial + data).split(b"\n")
        for message in map(json.loads, lines):
            match message["event"]:
                case "ready":
                    self._ready(worker)
                case "start":
                    worker.current = message["id"]
                case _:
                    self._result(worker, message)

    def _ready(self, worker: _Worker) -> None:
        if worker.started:
            self._finish(worker, worker.unreported, Result("", "failed", "the test reported no result"))
            # Tempest reads `run_validation` when it imports the tests.
            if not self._waiting or self._waiting[0].validation != worker.validation:
                self._stop(worker)
                self._start(worker.number)
                return
            worker.group = self._waiting.popleft()
        group = worker.group
        worker.started, worker.unreported, worker.current = True, list(group.ids), f"{group.name}.setUpClass"
        job = {"group": group.name, "methods": group.methods, "keep": bool(_KEEP_PROJECTS.search(group.name))}
        # A dead worker is noticed at the end of its messages.
        with contextlib.suppress(BrokenPipeError):
            worker.jobs.write(json.dumps(job).encode() + b"\n")
            worker.jobs.flush()

    def _result(self, worker: _Worker, message: dict[str, Any]) -> None:
        test_id, text, failed = message["id"], message["text"], message["status"] == "failed"
        reason = cause(text) if failed else one_line(text)
        ids = [test_id]
        if test_id.endswith((".setUpClass", ".setUpModule")) and worker.unreported:
            # Its result is that of every test which it prevents.
            ids, reason = worker.unreported, f"setUpClass: {reason}" if failed else reason
        self._finish(worker, ids, Result("", message["status"], reason, message["seconds"], text if failed else ""))
        if not worker.unreported:
            worker.current = f"{worker.group.name}.tearDownClass"

    def _died(self, worker: _Worker) -> None:
        # Its pipe closes before it exits, and `_stop` would replace its exit status.
        with contextlib.suppress(subprocess.TimeoutExpired):
            worker.process.wait(5)
        self._stop(worker)
        ended = f"exited with status {worker.process.returncode}"
        if not worker.started:
            tail = "\n".join(self._launch.log.read_text(errors="replace").splitlines()[-5:])
            message = f"a Tempest worker {ended} at its start; the end of {self._launch.log}:\n{tail}"
            raise NinesError(message, code="TEMPEST-WORKER-FAILED")
        ids = worker.unreported or [f"{worker.group.name}.tearDownClass"]
        self._finish(worker, ids, Result("", "failed", f"the worker {ended}; see {self._launch.log.name}"))
        self._start(worker.number)

    def _finish(self, worker: _Worker, ids: Sequence[str], like: Result) -> None:
        """Record the same result for each of these tests."""
        ids = list(ids)
        for test_id in ids:
            self._record(Result(test_id, like.status, like.reason, like.seconds / len(ids), like.traceback))
            if test_id in worker.unreported:
                worker.unreported.remove(test_id)
                self._done += 1
        if ids and like.status == "failed":
            self._failed += len(ids)
            name = ids[0] if len(ids) == 1 else f"{worker.group.name} ({len(ids)} tests)"
            self._observer(Event("note", STAGE, f"FAILED {name}: {like.reason}"))


def _short(test_id: str) -> str:
    return ".".join(test_id.split(".")[-2:])
