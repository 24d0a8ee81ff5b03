"""Samples -> bounds on the longest time without service, whether or not a request failed. Pure.

`outages` describes the requests that failed. Service can also stop without any: between two requests, or while one
waits for less than its deadline. A good request shows only that there was service at some instant between its start and
its end. So service may have been away from the start of each good request to the end of the next good one.

Invariants (tests/unit/drills/test_interruptions.py)
---------------------------------------------------
1. If the service treats all clients alike, no client with the same deadline sees requests fail, or has to wait, for
   longer than the larger upper bound of the two phases. Time counts from the fault to the end of the drill.
2. That bound is at least every outage's upper bound and every latency since the fault, so it is never zero.
3. Lower bounds come from outages alone: one slow response does not show that others were not served.
4. An outage counts in one phase only: the phase in which it was detected.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from itertools import pairwise

from fournines.clients.prober.samples import Sample
from fournines.drills.outages import Bounds, Outage


def interruptions(
    samples: Sequence[Sample], outages: Sequence[Outage], inject: float, heal: float, end: float
) -> tuple[Bounds, Bounds]:
    """(until the heal, at fail-back), from one probe's samples and the outages in them."""
    failover: list[Bounds] = []
    failback: list[Bounds] = []
    ordered = sorted(samples, key=lambda sample: (sample.intended, sample.seq))
    for outage in outages:
        phase = failover if outage.known < heal else failback
        phase.append(Bounds(outage.lower_s, outage.upper_s))
        phase += [Bounds(0.0, one.waited) for one in ordered if outage.first_bad <= one.intended <= outage.last_bad]
    if ordered and (first := ordered[0]).ok and first.end > inject:
        failover.append(Bounds(0.0, first.end - min(first.intended, inject)))
    for before, after in pairwise(ordered):
        if before.ok and after.ok and after.end > inject:
            start = max(before.intended, min(after.intended, inject))
            (failover if after.intended < heal else failback).append(Bounds(0.0, after.end - start))
    # Nothing is known about the time after a phase's last request.
    if (until_heal := [one for one in ordered if one.intended < heal]) and until_heal[-1].ok:
        failover.append(Bounds(0.0, heal - max(until_heal[-1].intended, inject)))
    if ordered and ordered[-1].ok:
        failback.append(Bounds(0.0, max(0.0, end - max(ordered[-1].intended, inject))))
    return longest(failover), longest(failback)


def longest(durations: Collection[Bounds]) -> Bounds:
    """Bounds on the longest of these durations. The upper bound is unknown if any is, or if there are none."""
    uppers = [each.upper_s for each in durations if each.upper_s is not None]
    return Bounds(
        max((each.lower_s for each in durations), default=0.0),
        max(uppers, default=None) if len(uppers) == len(durations) else None,
    )
