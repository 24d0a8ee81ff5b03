"""Classifies one sample. Pure."""

from __future__ import annotations

from typing import Literal, get_args

from fournines.clients.prober.samples import Sample
from fournines.clients.probes._http import DECLINED

Outcome = Literal["ok", "slow", "error", "unknown"]
OUTCOMES: tuple[Outcome, ...] = get_args(Outcome)
"""Correct and in time; deadline missed; wrong response or no connection; declined, or the prober was late."""


def outcome(sample: Sample, deadline_s: float) -> Outcome:
    """The outcome of a request with this deadline.

    `unknown` is a timeout during which the prober stalled for more than half of the deadline, so the cloud may well
    have responded in time. That voids a drill; a watch counts the request as neither good nor bad. An error or a
    success is valid even if the prober was late.
    """
    if sample.ok:
        return "ok"
    if sample.error in DECLINED.values():
        return "unknown"
    if not sample.slow:
        return "error"
    started_late = sample.start - sample.intended
    ended_late = sample.end - sample.intended - deadline_s
    return "unknown" if max(started_late, ended_late) > deadline_s / 2 else "slow"
