"""Probes every API while a test performs an operation."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from running_lab import RunningLab

from fournines.clients.prober import samples
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.samples import Sample
from fournines.clients.prober.selection import api_of, probes_of
from fournines.clients.probes import ApiProbe
from fournines.drills import objects, rows
from fournines.drills.fleet import ProbeFleet

DEADLINE_S, SPEED = 20.0, 0.25
"""Deadline and rate factor of the probes. The tests check for lost requests, not latency. Twice this rate saturates
slow cores during restarts.
"""
BESIDE_GUARD = {"deadline_s": 75, "speed": 0.06}
"""For a verb that runs read probes itself. At SPEED, both together overload two cores, and HAProxy sheds requests."""


def probe_during(
    lab: RunningLab,
    folder: Path,
    action: Callable[[], object],
    deadline_s: float = DEADLINE_S,
    speed: float = SPEED,
    focus: str = "",
    dead: str = "",
) -> list[Sample]:
    """Probe every API during the action, and for 4 s before and after it. Returns the samples.

    The service `focus` is probed at SPEED, and the others at `speed`. `dead`: a controller that is off.
    """
    every = [probe for probe in probes_of(lab.cloud) if isinstance(probe, ApiProbe)]
    probes = [probe for probe in every if not probe.guest_path]
    api = api_of(lab.cloud, lab.state.vault())
    # The names that probes create are unique only within a run.
    rows.remove(next(lab.fleet[host.name] for host in lab.cloud.having("control") if host.name != dead), probes)
    objects.ready(api, probes)
    beats = tuple(
        replace(Beat.of(probe, SPEED if probe.service == focus else speed), deadline_s=deadline_s) for probe in probes
    )
    file = folder / f"samples-{time.monotonic_ns()}.jsonl"
    with ProbeFleet(Plan(api=api, beats=beats, samples=file)) as probing:
        time.sleep(4)
        action()
        time.sleep(4)
        probing.stop()
    objects.remove(api, probes)
    seen = list(samples.read(file))
    print(f"{len(seen)} requests, {sum(not each.ok for each in seen)} failed")
    return seen


def failed_requests(seen: list[Sample], only: str = "") -> list[str]:
    """A line for each failed request, optionally of `only` one probe."""
    assert len(seen) > 30, "nothing was measured"
    began = min(sample.intended for sample in seen)
    bad = [sample for sample in seen if not sample.ok and only in ("", sample.probe)]
    return [f"{s.intended - began:.2f} s {s.probe}: {s.error} {s.detail or ''}" for s in bad]
