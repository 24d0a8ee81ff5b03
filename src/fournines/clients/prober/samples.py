"""The prober's output: JSON lines, with times in seconds of this machine's CLOCK_MONOTONIC.

All processes of a kernel share that clock, so a drill's times are comparable with the prober's. Times from another host
are converted before they are written (`fournines.drills.clock`).

A request that misses its deadline is written at the deadline. If a response arrives later, the line is written again
with `late`, and supersedes the first.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, fields
from pathlib import Path

DEADLINE = "deadline"
"""The error kind of a request that timed out, as opposed to one that got a wrong response."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Sample:
    """One request of one probe."""

    probe: str
    seq: int
    intended: float
    """The scheduled start. Latency counts from here."""
    start: float
    """The actual start."""
    end: float
    ok: bool
    error: str | None = None
    """The kind of failure, such as `refused`, `status 503` or `deadline`."""
    detail: str | None = None
    ack: str | None = None
    """The id of the write that the cloud acknowledged."""
    late: float | None = None
    """When a correct response arrived, if that was after the deadline."""

    @property
    def latency(self) -> float:
        return self.end - self.intended

    @property
    def waited(self) -> float:
        """Like `latency`, but up to the late response if there was one."""
        return (self.late or self.end) - self.intended

    @property
    def slow(self) -> bool:
        return self.error == DEADLINE

    def as_line(self) -> str:
        # asdict makes a deep copy, and takes three times as long.
        data = {key: value for key in _KEYS if (value := getattr(self, key)) is not None}
        for key in ("intended", "start", "end", "late"):
            if key in data:
                data[key] = round(data[key], 6)
        return json.dumps(data, separators=(",", ":"))


_KEYS = tuple(field.name for field in fields(Sample))


@dataclass(frozen=True, slots=True, kw_only=True)
class Noise:
    """The prober's own measurement error: scheduling delay, stalls and clock uncertainty."""

    starts: int
    p99_s: float
    max_s: float
    stalls: tuple[tuple[float, float], ...] = ()
    """(start, duration) of each event loop stall over 0.1 s."""
    open_max: int = 0
    """The peak number of concurrent requests."""
    cpu_s: float = 0.0
    """CPU time used."""
    clock_s: float = 0.0
    """The uncertainty of times converted from another host's clock."""

    CLOCK_LIMIT_S = 0.1
    P99_LIMIT_S = 0.5
    """The shortest probe interval, which already limits the resolution of an outage. Latency counts from the scheduled
    start, so a late prober overstates outages and never understates them."""

    @classmethod
    def of(
        cls,
        samples: Iterable[Sample],
        stalls: tuple[tuple[float, float], ...] = (),
        open_max: int = 0,
        cpu_s: float = 0.0,
        clock_s: float = 0.0,
    ) -> Noise:
        """Computed from the samples' start times and the processes' final reports."""
        late = sorted(sample.start - sample.intended for sample in samples) or [0.0]
        return cls(
            starts=len(late),
            p99_s=late[min(len(late) - 1, int(len(late) * 0.99))],
            max_s=late[-1],
            stalls=stalls,
            open_max=open_max,
            cpu_s=cpu_s,
            clock_s=clock_s,
        )

    def void(self, limit_s: float) -> list[str]:
        """The reasons why the measurements are invalid; empty if they are valid. `limit_s` bounds any single stall."""
        reasons: list[str] = []
        if self.p99_s > self.P99_LIMIT_S:
            reasons.append(f"the prober was {self.p99_s:.2f} s late (99th percentile; limit {self.P99_LIMIT_S:g} s)")
        if self.clock_s > self.CLOCK_LIMIT_S:
            reasons.append(f"the clocks may be {self.clock_s:.2f} s apart (limit {self.CLOCK_LIMIT_S:g} s)")
        worst = max([self.max_s, *(length for _, length in self.stalls)])
        if worst > limit_s:
            reasons.append(f"the prober stalled for {worst:.2f} s (limit {limit_s:g} s)")
        return reasons


def parse(lines: Iterable[str]) -> Iterator[Sample]:
    """Parse JSON lines. Raises ValueError or TypeError for an invalid line."""
    for line in lines:
        yield Sample(**json.loads(line))


def read(path: Path) -> list[Sample]:
    """All samples of a file by scheduled start, with the last line of each request."""
    with path.open(encoding="utf-8") as file:
        latest = {(sample.probe, sample.seq): sample for sample in parse(file)}
    return sorted(latest.values(), key=lambda sample: sample.intended)
