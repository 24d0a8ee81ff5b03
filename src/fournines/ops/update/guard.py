"""Runs the probes of `nines watch` during an operation, and counts what they see."""

from __future__ import annotations

import contextlib
import tempfile
import threading
from collections import Counter
from collections.abc import Generator, Mapping
from pathlib import Path

from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Sample
from fournines.errors import DrillError
from fournines.model.cloud import Cloud
from fournines.ops.watch.outcome import OUTCOMES, outcome
from fournines.ops.watch.probers import ContinuousProbers
from fournines.ops.watch.run import SPEED, api, watchable_probes
from fournines.state import State


class Guard:
    """Thread-safe."""

    def __init__(self, deadlines: Mapping[str, float]) -> None:
        self._deadlines = deadlines
        self._counts: Counter[str] = Counter(dict.fromkeys(OUTCOMES, 0))
        self._errors: list[str] = []
        self._latest: dict[str, Sample] = {}
        self._lock = threading.Lock()
        self.died: DrillError | None = None

    def take(self, sample: Sample) -> None:
        found = outcome(sample, self._deadlines[sample.probe])
        with self._lock:
            self._counts[found] += 1
            self._latest[sample.probe] = sample
            if found == "error":
                self._errors.append(f"{sample.probe}: {sample.error}")

    def counts(self) -> dict[str, int]:
        """Requests by outcome; see `ops.watch.outcome`."""
        with self._lock:
            return dict(self._counts)

    def new_errors(self) -> list[str]:
        """The requests that failed since the last call. Raises DrillError if the prober has died."""
        if self.died:
            raise self.died
        with self._lock:
            errors, self._errors = self._errors, []
        return errors

    def failing(self) -> list[str]:
        """The probes whose latest request failed or timed out, or that have made none yet."""
        with self._lock:
            return [name for name in self._deadlines if name not in self._latest or not self._latest[name].ok]


@contextlib.contextmanager
def guarded(cloud: Cloud, state: State) -> Generator[Guard]:
    """Raises DrillError if the probes cannot start."""
    probes = watchable_probes(cloud)
    guard, stopped = Guard({probe.name: probe.deadline_s for probe in probes}), threading.Event()
    beats = tuple(Beat.of(probe, SPEED) for probe in probes)

    def follow(probers: ContinuousProbers) -> None:
        try:
            while not stopped.is_set():
                for sample in probers.samples():
                    guard.take(sample)
        except DrillError as error:
            guard.died = DrillError(error.message, "run it again", code=error.code)

    with tempfile.TemporaryDirectory(prefix="nines-update-") as folder:
        plan = Plan(api=api(cloud, state), beats=beats, samples=Path(folder) / "samples", continuous=True)
        with ContinuousProbers(plan) as probers:
            thread = threading.Thread(target=follow, args=(probers,), name="guard", daemon=True)
            thread.start()
            try:
                yield guard
            finally:
                stopped.set()
                thread.join()
