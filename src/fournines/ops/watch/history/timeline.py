"""The state of each second of a UTC day: up, down or unobserved. Pure.

Invariants (tests/unit/ops/watch/test_watch_history.py):

1. A second is unobserved unless a span covers it.
2. Merging is idempotent and commutative, so two watches or a clock that steps back count no second twice.
3. Where spans disagree, the second is down.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

HOUR_S = 3600
DAY_S = 24 * HOUR_S


class Span(NamedTuple):
    """The seconds from `start` to before `end`, in Unix time."""

    start: int
    end: int
    up: bool

    def split(self, unit_s: int) -> Iterator[Span]:
        """Cut at each multiple of `unit_s`."""
        start = self.start
        while start < self.end:
            end = min(self.end, floor_to(start, unit_s) + unit_s)
            yield Span(start, end, self.up)
            start = end


@dataclass(frozen=True, slots=True)
class Totals:
    up_s: int = 0
    down_s: int = 0

    def __add__(self, other: Totals) -> Totals:
        return Totals(self.up_s + other.up_s, self.down_s + other.down_s)

    @property
    def observed_s(self) -> int:
        return self.up_s + self.down_s


@dataclass(frozen=True, slots=True)
class Timeline:
    """Two disjoint bit sets. Bit n is second n of the day."""

    up: int = 0
    down: int = 0

    @classmethod
    def of(cls, span: Span) -> Timeline:
        """The span must lie within one day."""
        bits = ((1 << (span.end - span.start)) - 1) << (span.start % DAY_S)
        return cls(up=bits) if span.up else cls(down=bits)

    def __or__(self, other: Timeline) -> Timeline:
        down = self.down | other.down
        return Timeline((self.up | other.up) & ~down, down)

    def between(self, start: int, end: int) -> Timeline:
        """Only these seconds, counted from midnight. They may extend beyond the day."""
        start, end = (min(max(second, 0), DAY_S) for second in (start, end))
        mask = (1 << end) - (1 << start)
        return Timeline(self.up & mask, self.down & mask)

    def totals(self) -> Totals:
        return Totals(self.up.bit_count(), self.down.bit_count())

    def spans(self, midnight: int) -> list[Span]:
        return sorted([*_runs(self.up, midnight, True), *_runs(self.down, midnight, False)])


Day = dict[str, Timeline]
"""By probe."""


def merge(into: Day, other: Mapping[str, Timeline]) -> None:
    for probe, timeline in other.items():
        into[probe] = into.get(probe, Timeline()) | timeline


def floor_to(when: float, unit_s: int) -> int:
    return int(when // unit_s) * unit_s


def _runs(bits: int, midnight: int, up: bool) -> Iterator[Span]:
    if bits:
        first = (bits & -bits).bit_length() - 1
        for run in re.finditer("1+", f"{bits >> first:b}"[::-1]):
            yield Span(midnight + first + run.start(), midnight + first + run.end(), up)
