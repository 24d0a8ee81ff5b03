"""Attributes CPU usage during a drill to a lab's hosts and units. Pure.

CPU saturation delays every probe regardless of the fault, and no daemon logs the cause. `cores.jsonl` has one `Step`
per line. Shares are in cores (0.5 is half a core), and times use the clock of `faults.jsonl`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.drills.cores import Times
from fournines.hosts.lab.names import SPARING

OUTSIDE = "outside"
"""Everything on this machine outside the lab: the probes, `nines`, kernel threads, other processes."""
MACHINE = "machine"
"""The whole machine, when the hosts have no lab cgroups and their shares are unknown."""
OTHER = "other"
"""A host's pseudo-unit for its init process, ad hoc commands and units that have exited."""

_MIN_AVAILABLE = 0.05
"""The CPUs are saturated when less than this fraction is available."""
_NOTE_AFTER_S = 10.0
"""Saturation shorter than this gets no note."""
_MIN_SHARE = 0.005
"""Smaller shares are not recorded."""
_MAX_LISTED, _MIN_INCREASE = 3, 0.05
"""A note lists at most this many consumers, each with at least this increase."""


@dataclass(frozen=True, slots=True)
class Reading:
    """Counters at one moment."""

    time: float
    machine: Times
    lab: Mapping[str, float] | None
    """From `fournines.hosts.lab.usage.cpu_seconds`. None without a lab."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """CPU usage during the `seconds` that ended at `time`."""

    time: float
    seconds: float
    pace: float
    """Relative CPU speed at the end of the step, from `cores.sample_speed`."""
    idle: float
    stolen: float
    busy: Mapping[str, float]
    """Disjoint shares of each `HOST/UNIT`, of the lab's other cgroups, and of `OUTSIDE`."""

    @property
    def saturated(self) -> bool:
        """Low-priority commands (`SPARING`) yield to clients, so their share counts as available."""
        cores = self.idle + self.stolen + sum(self.busy.values())
        return self.idle + self.busy.get(SPARING, 0) < _MIN_AVAILABLE * cores

    def as_json(self) -> dict[str, Any]:
        busy = sorted(self.busy.items(), key=lambda each: -each[1])
        own = {name: round(getattr(self, name), 2) for name in ("time", "seconds", "pace", "idle", "stolen")}
        return {**own, "busy": {name: round(share, 2) for name, share in busy if share > _MIN_SHARE}}


def between(before: Reading, now: Reading, pace: float) -> Step:
    """The step between two readings. A new or decreased counter means a restart, and counts from zero."""
    seconds = now.time - before.time
    earlier, later = before.lab or {}, now.lab or {}
    took = {name: had - was if had >= (was := earlier.get(name, 0)) else had for name, had in later.items()}
    totals = {name: each for name, each in took.items() if "/" not in name}
    busy = {name: each for name, each in took.items() if name not in totals}
    for name, whole in totals.items():
        units = [each for unit, each in took.items() if unit.startswith(f"{name}/")]
        busy[f"{name}/{OTHER}" if units else name] = max(0, whole - sum(units))
    rest = MACHINE if now.lab is None else OUTSIDE
    busy[rest] = max(0, now.machine.busy - before.machine.busy - sum(totals.values()))
    return Step(
        time=now.time,
        seconds=seconds,
        pace=pace,
        idle=(now.machine.idle - before.machine.idle) / seconds,
        stolen=(now.machine.stolen - before.machine.stolen) / seconds,
        busy={name: each / seconds for name, each in busy.items()},
    )


def notes(steps: Sequence[Step]) -> Iterator[str]:
    """A note on how long the CPUs were saturated, and which units (summed over hosts) used more than otherwise."""
    saturated = [step for step in steps if step.saturated]
    if (seconds := sum(step.seconds for step in saturated)) < _NOTE_AFTER_S:
        return
    if MACHINE in saturated[0].busy:
        yield f"this machine's CPUs were saturated for {seconds:.0f} s (cores.jsonl)"
        return
    usual = _mean([step for step in steps if not step.saturated])
    more = sorted(((share - usual.get(name, 0), name) for name, share in _mean(saturated).items()), reverse=True)
    named = [f"{name} +{share:.2f}" for share, name in more if share >= _MIN_INCREASE and name != SPARING][:_MAX_LISTED]
    consumers = f"{', '.join(named)} of a core" if named else "no process stands out"
    yield f"CPUs were saturated for {seconds:.0f} s: {consumers} (cores.jsonl)"


def _mean(steps: Sequence[Step]) -> dict[str, float]:
    seconds = sum(step.seconds for step in steps)
    shares: dict[str, float] = defaultdict(float)
    for step in steps:
        for name, share in step.busy.items():
            unit = name.rpartition("/")[2]
            shares[name if unit == OTHER else unit] += share * step.seconds / seconds
    return shares
