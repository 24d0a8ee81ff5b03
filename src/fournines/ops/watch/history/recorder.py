"""Turns samples into spans of wall-clock time.

A request decides the time since the probe's previous request, so availability agrees with the alerts' request ratio.

Invariants (tests/unit/ops/watch/test_watch_history.py):

1. Time is observed only between two consecutive requests that are both conclusive, with no clock step between them.
2. A failed request costs at least one second.
3. The order of completion does not matter.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Mapping

from fournines.clients.prober.samples import Sample
from fournines.clients.probes._http import DECLINED
from fournines.ops.watch.history.timeline import Span

_STEP_S = 1.0
"""A larger change between the two clocks means that the wall clock was set, or the machine was suspended."""
_REMEMBERED = 256
"""Samples for each probe: more than can be in flight at the highest speed."""


def conclusive(sample: Sample, deadline_s: float) -> bool:
    """Whether the sample shows the cloud's state at its scheduled start.

    Stricter than `outcome`: after a stall the prober sends all overdue requests at once, and even their errors say
    nothing about the time of the stall.
    """
    if sample.error in DECLINED.values():
        return False
    return sample.ok or max(sample.start - sample.intended, sample.latency - deadline_s) <= deadline_s / 2


class Recorder:
    def __init__(
        self,
        deadlines: Mapping[str, float],
        wall: Callable[[], float] = time.time,
        monotonic: Callable[[], float] = time.monotonic,
    ) -> None:
        self._deadlines = deadlines
        self._wall, self._monotonic = wall, monotonic
        self._since = monotonic()
        self._offset = wall() - self._since
        self._recent: dict[str, dict[int, Sample]] = {}

    def spans(self, sample: Sample) -> list[Span]:
        """The time that this sample decides. Call as soon as it completes."""
        self._follow_clock()
        if sample.intended < self._since or not conclusive(sample, self._deadlines[sample.probe]):
            return []
        recent = self._recent.setdefault(sample.probe, {})
        recent[sample.seq] = sample
        if len(recent) > _REMEMBERED:
            del recent[next(iter(recent))]
        second = self._second(sample)
        found = [] if sample.ok else [Span(second - 1, second, up=False)]
        if before := recent.get(sample.seq - 1):
            found.append(Span(self._second(before), second, sample.ok))
        if after := recent.get(sample.seq + 1):
            found.append(Span(second, self._second(after), after.ok))
        return found

    def _second(self, sample: Sample) -> int:
        return math.ceil(sample.intended + self._offset)

    def _follow_clock(self) -> None:
        now = self._monotonic()
        offset = self._wall() - now
        if abs(offset - self._offset) > _STEP_S:
            self._since, self._offset = now, offset
            self._recent.clear()
