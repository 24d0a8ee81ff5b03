"""Tracks a probe's outages sample by sample, as `fournines.drills.outages` defines them. Pure.

Samples arrive in order of completion, but outages are defined in order of scheduled start. The orders differ at the end
of an outage: a hung request times out after the first success, and would look like a second outage. So each sample is
buffered until all earlier ones have completed, which takes at most one deadline.

Times are seconds on the samples' clock (CLOCK_MONOTONIC).

Invariants (tests/unit/ops/watch/test_probe_state.py):

1. For any order of completion, `begun` is the number of outages that `drills.outages.outages` finds.
2. During an outage, `outage_s` counts from the start of the last success, like that outage's upper bound.
3. At most `MAX_BUFFERED` samples are buffered.
"""

from __future__ import annotations

from fournines.clients.prober.samples import Sample
from fournines.ops.watch.outcome import Outcome

MAX_BUFFERED = 10_000


class ProbeState:
    """The availability of one probe."""

    def __init__(self, since: float) -> None:
        self.begun = 0
        """Outages so far, including the current one."""
        self._last_success_end = since
        self._last_good: float | None = None
        self._down_since: float | None = None
        self._next = 0
        self._buffered: dict[int, tuple[Sample, Outcome]] = {}

    def add(self, sample: Sample, outcome: Outcome) -> None:
        """Call in order of completion."""
        if outcome == "ok":
            self._last_success_end = max(self._last_success_end, sample.end)
        if sample.seq < self._next:
            return
        self._buffered[sample.seq] = sample, outcome
        if len(self._buffered) > MAX_BUFFERED:
            # A prober never skips a sequence number. If one does, do not wait for it forever.
            self._next = min(self._buffered)
        while self._next in self._buffered:
            self._take(*self._buffered.pop(self._next))
            self._next += 1

    def age_s(self, now: float) -> float:
        """Seconds since the last success, or since the start if there was none."""
        return max(0.0, now - self._last_success_end)

    def outage_s(self, now: float) -> float:
        """Seconds of the current outage, or 0. Counts from the start of the last success, else of the first failure."""
        since = self._down_since
        return 0.0 if since is None else max(0.0, now - since)

    def _take(self, sample: Sample, outcome: Outcome) -> None:
        """Called in order of scheduled start."""
        match outcome:
            case "ok":
                self._last_good, self._down_since = sample.intended, None
            case "slow" | "error" if self._down_since is None:
                self.begun += 1
                self._down_since = sample.intended if self._last_good is None else self._last_good
            case _:
                pass
