"""Samples -> outages. Pure.

Definitions
-----------
A request is *good* when it got the right response within its deadline; everything else is *bad*. Let D be the set
of instants at which a request, had one been intended then, would have been bad: the downtime that a client sees.
Samples show D only at the intended starts, so an outage is an interval known by two bounds:

    good   g0 .......... first bad ========== last bad .......... g1 ---- g1's end   good
                             |<---- lower ---->|
           |<------------------------- upper ------------------------------->|

* An *outage* is a maximal run of bad samples, in the order of their intended starts.
* *lower* is first bad start to last bad start: D was observed at both ends.
* *upper* is the start of the last good request before, to the **end** of the next good one after. D was over at that
  request's start, and the client had its response at its end. Using the end also covers a service that answers
  queued requests when it recovers.
* One good sample ends an outage, so flapping is many outages. `union` totals them.
* Disk requests stall instead of failing. For them D is the set of instants at which I/O was stalled, and a request is
  bad when it waited longer than a healthy disk takes (`mark_stalls`). A late response shows that nothing was served
  between the request's start and that response. So *lower* is at least the longest such wait minus the baseline
  latency, and *upper* extends at least to the last such response.
* An outage detected after the fault is charged to the fault, and counts no time before it (`caused`).
* A run of bad samples at the edge of a recording has no good sample on that side. Its upper bound is unknown
  (None), never zero and never the edge. Unknown ranks worse than any number.

Invariants (tests/unit/drills/test_outages.py)
---------------------------------------------
1. lower <= length of the hull of D between the two neighbouring good starts <= upper.
2. lower <= upper, both >= 0; a single bad sample has lower 0 and upper > 0.
3. Every bad sample is in exactly one outage; no good one is in any.
4. The order of the input does not matter (open loop: ends are not in the order of starts).
5. An outage shorter than the probe's interval may be missed; the report states the interval. If a whole failover fits
   into one interval, a request must have overlapped it (`met`), or nothing was measured.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from fournines.clients.prober.samples import Sample

INFREQUENT_S = 10.0
"""With a longer probe interval, a whole failover may fall between two requests."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Outage:
    """A maximal run of bad samples of one probe. Times are seconds on the samples' clock."""

    first_bad: float
    last_bad: float
    last_good: float | None
    """Start of the last good request before; None: the recording starts bad."""
    next_good: float | None
    """End of the next good request after; None: the recording ends bad."""
    known: float
    """End of the first bad request: the time of detection, which decides the outage's phase."""
    bad: int
    slow: int
    """How many of the bad requests timed out."""
    stalled_s: float = 0.0
    """The longest wait for a late response, minus the baseline latency. 0 without late responses."""

    @property
    def lower_s(self) -> float:
        return max(self.last_bad - self.first_bad, self.stalled_s)

    @property
    def upper_s(self) -> float | None:
        if self.last_good is None or self.next_good is None:
            return None
        return self.next_good - self.last_good


@dataclass(frozen=True, slots=True)
class Bounds:
    """Bounds on a duration, in seconds. An upper bound of None is unknown."""

    lower_s: float
    upper_s: float | None

    def within(self, limit_s: float) -> bool | None:
        """Whether the duration is at most `limit_s`. None: inconclusive."""
        if self.upper_s is not None and self.upper_s <= limit_s:
            return True
        return False if self.lower_s > limit_s else None

    def as_json(self) -> dict[str, float | None]:
        upper = None if self.upper_s is None else round(self.upper_s, 3)
        return {"lower_s": round(self.lower_s, 3), "upper_s": upper}


NONE = Bounds(0.0, 0.0)
"""No outage was seen."""


def mark_stalls(samples: Iterable[Sample], limit_s: float) -> list[Sample]:
    """The samples, with each response that took longer than `limit_s` marked bad and late."""
    return [
        replace(sample, ok=False, late=sample.end) if sample.ok and sample.waited > limit_s else sample
        for sample in samples
    ]


def outages(samples: Iterable[Sample], quiet_s: float = 0.0) -> list[Outage]:
    """The outages in one probe's samples, in order of time.

    `quiet_s`: the baseline latency, which is subtracted from late responses.
    """
    found: list[Outage] = []
    last_good: Sample | None = None
    current: Outage | None = None
    answered = float("-inf")
    for sample in sorted(samples, key=lambda sample: (sample.intended, sample.seq)):
        if sample.ok:
            if current is not None:
                found.append(replace(current, next_good=max(sample.end, answered)))
                current, answered = None, float("-inf")
            last_good = sample
        elif current is None:
            current = Outage(
                first_bad=sample.intended,
                last_bad=sample.intended,
                last_good=None if last_good is None else last_good.intended,
                next_good=None,
                known=sample.end,
                bad=1,
                slow=int(sample.slow),
                stalled_s=_stall(sample, quiet_s),
            )
        else:
            current = replace(
                current,
                last_bad=sample.intended,
                bad=current.bad + 1,
                slow=current.slow + int(sample.slow),
                stalled_s=max(current.stalled_s, _stall(sample, quiet_s)),
            )
        if not sample.ok and sample.late is not None:
            answered = max(answered, sample.late)
    if current is not None:
        found.append(current)
    return found


def met(samples: Iterable[Sample], start: float, end: float) -> bool:
    """Whether any request was in flight during [start, end)."""
    return any(sample.intended < end and sample.end > start for sample in samples)


def _stall(sample: Sample, quiet_s: float) -> float:
    return 0.0 if sample.late is None else max(0.0, sample.waited - quiet_s)


def worst(found: Sequence[Outage]) -> Bounds:
    """The bounds of the outage with the largest upper bound. Unknown ranks highest."""
    if not found:
        return NONE
    charged = max(found, key=lambda outage: (outage.upper_s is None, outage.upper_s or outage.lower_s))
    return Bounds(charged.lower_s, charged.upper_s)


def union(found: Sequence[Outage]) -> Bounds:
    """The total of the outages: the sum of the lower bounds, and the length of the union of the upper intervals."""
    lower = sum(outage.lower_s for outage in found)
    upper, reached = 0.0, float("-inf")
    for outage in sorted(found, key=lambda outage: outage.first_bad):
        if outage.last_good is None or outage.next_good is None:
            return Bounds(lower, None)
        start = max(outage.last_good, reached)
        upper += max(0.0, outage.next_good - start)
        reached = max(reached, outage.next_good)
    return Bounds(lower, upper)


def caused(found: Iterable[Outage], fault_at: float) -> list[Outage]:
    """The outages, with *upper* starting no earlier than the fault for those detected after it.

    The baseline was clean until the fault. If the first bad request was already in flight, *upper* starts with it.
    """
    return [
        replace(one, last_good=max(one.last_good, min(one.first_bad, fault_at)))
        if one.last_good is not None and one.known >= fault_at
        else one
        for one in found
    ]


def between(found: Iterable[Outage], start: float, end: float) -> list[Outage]:
    """The outages detected in [start, end). A request in flight at the fault belongs to the fault."""
    return [outage for outage in found if start <= outage.known < end]
