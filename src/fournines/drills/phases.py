"""How long the parts of a drill last, by the samples that come meanwhile.

A part is over when its time has passed and every probe has spoken of it: a request that began in it has ended. What is
asked twice a second has spoken long before; for a request that takes a minute the part lasts until then, and for none
longer than its probe may take to begin and end one.

Who is asked so seldom has just been answered when the baseline is over, and a failover would be over too before it is
asked again. So the fault waits until a request is under way.

It also waits while a request has used up half of its deadline: that one is the baseline's, however it ends.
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
from fournines.drills.outages import SELDOM_S
from fournines.drills.windows import LONGEST_S, Windows

TELL_EVERY_S = 1.0
_TICK_S = 0.1


@dataclass(slots=True, kw_only=True)
class Phases:
    """Of a drill whose probes run."""

    probing: ProbeFleet
    beats: Sequence[Beat]
    """Of every probe, here and on hosts."""
    windows: Windows
    tell: Callable[..., None]
    """Stage, what happened, how long it took: as events have them."""
    seen: list[Sample] = field(default_factory=list[Sample])
    """In the order of their ends."""

    def follow(self) -> None:
        """Take in what has ended meanwhile. Raises DrillError when a prober is dead."""
        self.seen.extend(self.probing.new_samples())

    def last(self, stage: str, seconds: float, since: float, spoken: bool = True) -> None:
        """The part that began at `since` has passed. `spoken`: and every probe has spoken of it."""
        began, until = time.monotonic(), since + seconds
        self.tell("start", stage)
        self.follow()
        while (now := time.monotonic()) < until or (spoken and now < until + self._slowest and self._silent(since)):
            time.sleep(_TICK_S if now >= until else min(_TICK_S, until - now))
            self.follow()
        self.tell("done", stage, seconds=time.monotonic() - began)

    def baseline(self, *, clean: bool) -> float:
        """The part before the fault; returns when it began. `clean`: it begins anew after each bad request, as long as
        there is time for that, for a machine or a cloud that is busy answers late now and then."""
        since = self.probing.t0
        rarest = max(self.beats, key=lambda beat: beat.interval_s)
        seldom = clean and rarest.interval_s > SELDOM_S
        latest = since + self.windows.clean + (self._slowest if seldom else 0)
        while True:
            self.last("baseline", self.windows.baseline, since)
            if seldom:
                self.last("baseline", self._under_way(rarest) - since, since)
            while clean and not self.bad(since) and (now := time.monotonic()) < latest and self._overdue(now):
                time.sleep(_TICK_S)
                self.follow()
            bad = self.bad(since)
            if not (clean and bad) or time.monotonic() >= latest:
                return since
            # Later by more than files round times to.
            since = max(sample.end for sample in bad) + _TICK_S

    def _overdue(self, now: float) -> bool:
        """Whether a request has been open for half of its deadline. It began an interval after the one before it, at
        the latest."""
        for beat in self.beats:
            ended = {sample.seq: sample.intended for sample in self.seen if sample.probe == beat.probe}
            oldest = next(seq for seq in count() if seq not in ended)
            if now > ended.get(oldest - 1, self.probing.t0) + beat.interval_s + beat.deadline_s / 2:
                return True
        return False

    def _under_way(self, beat: Beat) -> float:
        """A moment of that probe's next request, if it takes as long as those before: any of them is as likely."""
        ended = [sample for sample in self.seen if sample.probe == beat.probe]
        last, took = max(((sample.intended, sample.latency) for sample in ended), default=(0.0, 0.0))
        return last + beat.interval_s + random() * took  # noqa: S311 - no secret

    def bad(self, since: float = 0) -> list[Sample]:
        """Bad requests that have ended after that."""
        return [sample for sample in self.seen if not sample.ok and sample.end > since]

    def steady(self, since: float, failover: float) -> bool:
        """No probe has had a bad request for long enough, the last word of each since the fault is good, and `failover`
        has passed, which timers may take. False: that did not come about in time.

        Judged by completed requests: one that still hangs becomes bad within its deadline, and then counts.
        """
        if failover == 0:
            self.last("steady", self.windows.steady, since)
            return True
        deadline = since + self.patience(failover)
        tell = since
        while True:
            self.follow()
            now = time.monotonic()
            last_bad = max([sample.end for sample in self.seen if not sample.ok and sample.end >= since], default=since)
            if now >= max(last_bad, since + failover) + self.windows.steady and not self._silent(since, good=True):
                self.tell("done", "steady", seconds=now - since)
                return True
            if now >= deadline:
                self.tell("note", "steady", "not served again in time: healing", seconds=now - since)
                return False
            if now >= tell:
                text = f"{now - last_bad:.0f} s without a bad request" if last_bad > since else "no request failed yet"
                self.tell("wait", "steady", text, seconds=now - since)
                tell = now + TELL_EVERY_S
            time.sleep(_TICK_S)

    def unserved(self, since: float, seconds: float) -> list[str]:
        """Probes that were served once and of which no request that began after `since` was good: they are waited for,
        for so many seconds from then at most."""
        while True:
            self.follow()
            good = [sample for sample in self.seen if sample.ok]
            now = time.monotonic()
            out = {one.probe for one in good} - {one.probe for one in good if one.intended >= since}
            if not out or now >= since + seconds:
                return sorted(out)
            self.tell("wait", "fail-back", f"not served yet: {', '.join(sorted(out))}", seconds=now - since)
            time.sleep(TELL_EVERY_S)

    def patience(self, failover: float) -> float:
        """Seconds that `steady` may take: enough for a request of each probe that begins once all is back."""
        return min(max(self.windows.served, failover + self._slowest), LONGEST_S)

    @property
    def _slowest(self) -> float:
        return max(beat.interval_s + beat.deadline_s for beat in self.beats)

    def _silent(self, since: float, *, good: bool = False) -> set[str]:
        """Probes of which no request that began later has ended; or `good`, whose last such one was bad."""
        last: dict[str, Sample] = {}
        for sample in self.seen:
            if sample.intended >= since and sample.intended >= last.get(sample.probe, sample).intended:
                last[sample.probe] = sample
        return {beat.probe for beat in self.beats} - {name for name, one in last.items() if one.ok or not good}
