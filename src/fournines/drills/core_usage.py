"""Who had a lab's cores during a drill. Pure.

Where they are full every probe is late, whatever was broken, and no daemon's log says why. `cores.jsonl` has a `Step`
a line; all shares are in cores (0.5: half of one), times those of `faults.jsonl`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.drills.cores import Times
from fournines.hosts.lab.names import SPARING

OUTSIDE = "outside"
"""All of this machine that is not the lab: the probes, `nines`, the kernel's threads, anybody."""
MACHINE = "machine"
"""All of this machine, where the hosts are not a lab's and their shares are unknown."""
OTHER = "other"
"""As a host's unit: its init, commands, and units that have ended."""

_FULL = 0.05
"""Cores of which less than this part is left are full."""
_WORTH_S = 10.0
"""For so long they must have been, to be worth a word."""
_LEAST = 0.005
"""Smaller shares are not written down."""
_NAMED, _MORE = 3, 0.05
"""A note names so many at most, each of which took at least so much more."""


@dataclass(frozen=True, slots=True)
class Reading:
    """Counters at one moment."""

    time: float
    machine: Times
    lab: Mapping[str, float] | None
    """As `lab.usage.cpu_seconds`; None without a lab."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """The `seconds` that ended at `time`."""

    time: float
    seconds: float
    pace: float
    """As `cores.glimpse`, at its end."""
    idle: float
    stolen: float
    busy: Mapping[str, float]
    """Of `HOST/UNIT`, of the lab's other parts, and `OUTSIDE`. None is part of another."""

    @property
    def full(self) -> bool:
        """Not where commands fill them that take what clients leave."""
        cores = self.idle + self.stolen + sum(self.busy.values())
        return self.idle + self.busy.get(SPARING, 0) < _FULL * cores

    def as_json(self) -> dict[str, Any]:
        busy = sorted(self.busy.items(), key=lambda each: -each[1])
        own = {name: round(getattr(self, name), 2) for name in ("time", "seconds", "pace", "idle", "stolen")}
        return {**own, "busy": {name: round(share, 2) for name, share in busy if share > _LEAST}}


def between(before: Reading, now: Reading, pace: float) -> Step:
    """A counter that is new, or has fallen, began with a daemon or host that started meanwhile."""
    seconds = now.time - before.time
    earlier, later = before.lab or {}, now.lab or {}
    took = {name: had - was if had >= (was := earlier.get(name, 0)) else had for name, had in later.items()}
    wholes = {name: each for name, each in took.items() if "/" not in name}
    busy = {name: each for name, each in took.items() if name not in wholes}
    for name, whole in wholes.items():
        units = [each for unit, each in took.items() if unit.startswith(f"{name}/")]
        busy[f"{name}/{OTHER}" if units else name] = max(0, whole - sum(units))
    rest = MACHINE if now.lab is None else OUTSIDE
    busy[rest] = max(0, now.machine.busy - before.machine.busy - sum(wholes.values()))
    return Step(
        time=now.time,
        seconds=seconds,
        pace=pace,
        idle=(now.machine.idle - before.machine.idle) / seconds,
        stolen=(now.machine.stolen - before.machine.stolen) / seconds,
        busy={name: each / seconds for name, each in busy.items()},
    )


def notes(steps: Sequence[Step]) -> Iterator[str]:
    """For how long the cores were full, and who took more then than in the other steps: a unit on all hosts as one."""
    full = [step for step in steps if step.full]
    if (seconds := sum(step.seconds for step in full)) < _WORTH_S:
        return
    if MACHINE in full[0].busy:
        yield f"this machine's cores were full for {seconds:.0f} s (cores.jsonl)"
        return
    usual = _mean([step for step in steps if not step.full])
    more = sorted(((share - usual.get(name, 0), name) for name, share in _mean(full).items()), reverse=True)
    named = [f"{name} +{share:.2f}" for share, name in more if share >= _MORE and name != SPARING][:_NAMED]
    who = f"{', '.join(named)} of a core" if named else "nobody took much more"
    yield f"cores were full for {seconds:.0f} s: {who} (cores.jsonl)"


def _mean(steps: Sequence[Step]) -> dict[str, float]:
    seconds = sum(step.seconds for step in steps)
    shares: dict[str, float] = defaultdict(float)
    for step in steps:
        for name, share in step.busy.items():
            unit = name.rpartition("/")[2]
            shares[name if unit == OTHER else unit] += share * step.seconds / seconds
    return shares
