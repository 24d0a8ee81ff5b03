"""The probes that watch the APIs during an update, upgrade or rotation, and the state that these begin from."""

from __future__ import annotations

import contextlib
import tempfile
import threading
from collections import Counter
from collections.abc import Generator, Mapping
from pathlib import Path

from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Sample
from fournines.deploy.gather import gather
from fournines.errors import DrillError, NinesError
from fournines.model.cloud import Cloud
from fournines.model.names import some
from fournines.model.steps import Stage
from fournines.ops.maintain.site import Site
from fournines.ops.watch.outcome import OUTCOMES, outcome
from fournines.ops.watch.probers import ContinuousProbers
from fournines.ops.watch.run import SPEED, api, watchable_probes
from fournines.state import State


class Probes:
    """What the probes of `nines watch` see. Thread-safe."""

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


def require_applied(site: Site, stages: tuple[Stage, ...]) -> None:
    """Raise NinesError if a host's files or packages differ from the stages."""
    states = gather(stages, site.fleet)
    if differing := [name for name, each in states.items() if not all(one.is_unit_action for one in each.changes)]:
        message = f"the cloud file has changes that are not applied to {some(differing)}"
        raise NinesError(message, "see nines plan, and run nines apply first", code="ROLLOUT-NOT-APPLIED")


def summary(requests: Mapping[str, int]) -> str:
    """`Probes.counts` as a line."""
    return f"Probes: {sum(requests.values())} requests, {requests['error']} failed, {requests['slow']} timed out."


@contextlib.contextmanager
def probing(cloud: Cloud, state: State) -> Generator[Probes]:
    """Raises DrillError if the probes cannot start."""
    probes = watchable_probes(cloud)
    seen, stopped = Probes({probe.name: probe.deadline_s for probe in probes}), threading.Event()
    beats = tuple(Beat.of(probe, SPEED) for probe in probes)

    def follow(probers: ContinuousProbers) -> None:
        try:
            while not stopped.is_set():
                for sample in probers.samples():
                    seen.take(sample)
        except DrillError as error:
            seen.died = DrillError(error.message, "run it again", code=error.code)

    with tempfile.TemporaryDirectory(prefix="nines-guard-") as folder:
        plan = Plan(api=api(cloud, state), beats=beats, samples=Path(folder) / "samples", continuous=True)
        with ContinuousProbers(plan) as probers:
            thread = threading.Thread(target=follow, args=(probers,), name="guard", daemon=True)
            thread.start()
            try:
                yield seen
            finally:
                stopped.set()
                thread.join()
