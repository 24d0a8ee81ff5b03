"""Decides when each phase of a drill ends, from the samples that arrive.

A phase ends when its time has passed and every probe has completed a request that started in it. That is immediate
for a probe that runs twice a second. A request that takes a minute extends the phase, by at most the probe's interval
plus its deadline.

An infrequent probe has just completed when the baseline ends, and would miss the whole failover. So the fault waits
until one of its requests is in flight.

The fault also waits while any request has used half of its deadline: that request belongs to the baseline.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import count
from random import random

from fournines.clients.prober.run import Beat
from fournines.clients.prober.samples import Sample
from fournines.drills.fleet import ProbeFleet
from fournines.drills.outages import INFREQUENT_S
from fournines.drills.windows import LONGEST_S, Windows

PROGRESS_EVERY_S = 1.0
_TICK_S = 0.1


@dataclass(slots=True, kw_only=True)
class Phases:
    """The phases of a drill whose probes are running."""

    probing: ProbeFleet
    beats: Sequence[Beat]
    """The schedules of all probes, local and on hosts."""
    windows: Windows
    emit: Callable[..., None]
    """Takes the fields of an `Event`."""
    seen: list[Sample] = field(default_factory=list[Sample])
    """All samples so far, in order of completion."""

    def follow(self) -> None:
        """Read new samples. Raises DrillError when a prober has died."""
        self.seen.extend(self.probing.new_samples())

    def wait(self, stage: str, seconds: float, since: float, all_probes: bool = True) -> None:
        """Wait until `seconds` after `since`. With `all_probes`, also until each probe has a sample in the phase."""
        began, until = time.monotonic(), since + seconds
        self.emit("start", stage)
        self.follow()
        while (now := time.monotonic()) < until or (
            all_probes and now < until + self._slowest and self._pending(since)
        ):
            time.sleep(_TICK_S if now >= until else min(_TICK_S, until - now))
            self.follow()
        self.emit("done", stage, seconds=time.monotonic() - began)

    def baseline(self, *, clean: bool) -> float:
        """Run the baseline, and return its start time.

        With `clean`, it restarts after each bad request while time remains: a busy machine or cloud is occasionally
        slow.
        """
        since = self.probing.t0
        rarest = max(self.beats, key=lambda beat: beat.interval_s)
        infrequent = clean and rarest.interval_s > INFREQUENT_S
        latest = since + self.windows.clean + (self._slowest if infrequent else 0)
        while True:
            self.wait("baseline", self.windows.baseline, since)
            if infrequent:
                self.wait("baseline", self._mid_request(rarest) - since, since)
            while clean and not self.bad(since) and (now := time.monotonic()) < latest and self._overdue(now):
                time.sleep(_TICK_S)
                self.follow()
            bad = self.bad(since)
            if not (clean and bad) or time.monotonic() >= latest:
                return since
            # The margin exceeds the rounding of times in the evidence files.
            since = max(sample.end for sample in bad) + _TICK_S

    def _overdue(self, now: float) -> bool:
        """Whether a request has been open for half its deadline. It started at most an interval after the last."""
        for beat in self.beats:
            ended = {sample.seq: sample.intended for sample in self.seen if sample.probe == beat.probe}
            oldest = next(seq for seq in count() if seq not in ended)
            if now > ended.get(oldest - 1, self.probing.t0) + beat.interval_s + beat.deadline_s / 2:
                return True
        return False

    def _mid_request(self, beat: Beat) -> float:
        """A uniformly random time during the probe's next request, assuming that it takes as long as the last."""
        ended = [sample for sample in self.seen if sample.probe == beat.probe]
        last, took = max(((sample.intended, sample.latency) for sample in ended), default=(0.0, 0.0))
        return last + beat.interval_s + random() * took  # noqa: S311 - not cryptographic

    def bad(self, since: float = 0) -> list[Sample]:
        """The bad requests that ended after `since`."""
        return [sample for sample in self.seen if not sample.ok and sample.end > since]

    def steady(self, since: float, failover: float) -> bool:
        """Wait for steady state after the fault. Returns False on a timeout.

        Steady: `failover` seconds have passed, no request was bad for `windows.steady`, and each probe's latest request
        since the fault was good. Only completed requests count; a hanging one turns bad at its deadline.
        """
        if failover == 0:
            self.wait("steady", self.windows.steady, since)
            return True
        deadline = since + self.steady_timeout(failover)
        next_event = since
        while True:
            self.follow()
            now = time.monotonic()
            last_bad = max([sample.end for sample in self.seen if not sample.ok and sample.end >= since], default=since)
            if now >= max(last_bad, since + failover) + self.windows.steady and not self._pending(since, good=True):
                self.emit("done", "steady", seconds=now - since)
                return True
            if now >= deadline:
                self.emit("note", "steady", "timed out waiting for failover: healing", seconds=now - since)
                return False
            if now >= next_event:
                seen = f"last failed request {now - last_bad:.0f} s ago" if last_bad > since else "no failed request"
                self.emit("wait", "steady", f"a steady state; {seen}", seconds=now - since)
                next_event = now + PROGRESS_EVERY_S
            time.sleep(_TICK_S)

    def still_failing(self, since: float, seconds: float) -> list[str]:
        """Wait up to `seconds` after `since` for each probe that ever succeeded to succeed again. Returns the rest."""
        while True:
            self.follow()
            good = [sample for sample in self.seen if sample.ok]
            now = time.monotonic()
            failing = {one.probe for one in good} - {one.probe for one in good if one.intended >= since}
            if not failing or now >= since + seconds:
                return sorted(failing)
            self.emit("wait", "fail-back", f"still failing: {', '.join(sorted(failing))}", seconds=now - since)
            time.sleep(PROGRESS_EVERY_S)

    def steady_timeout(self, failover: float) -> float:
        """The timeout of `steady`: long enough for one request of each probe that starts after the failover."""
        return min(max(self.windows.served, failover + self._slowest), LONGEST_S)

    @property
    def _slowest(self) -> float:
        return max(beat.interval_s + beat.deadline_s for beat in self.beats)

    def _pending(self, since: float, *, good: bool = False) -> set[str]:
        """Probes with no completed request that started after `since`. With `good`, also those whose latest failed."""
        last: dict[str, Sample] = {}
        for sample in self.seen:
            if sample.intended >= since and sample.intended >= last.get(sample.probe, sample).intended:
                last[sample.probe] = sample
        return {beat.probe for beat in self.beats} - {name for name, one in last.items() if one.ok or not good}
