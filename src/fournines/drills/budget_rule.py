"""Decides whether a budget was met. Pure.

Invariants (tests/unit/drills/test_interruptions.py)
---------------------------------------------------
1. met: neither the upper bound of the interruption nor the probe's deadline is longer than the budget.
2. missed: the lower bound is longer than the budget, or the budget is 0 s and a request was bad.
3. Everything else is inconclusive, with a reason. Samples can therefore refute a budget of 0 s, but never confirm it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Literal

from fournines.drills.outages import Bounds

BudgetVerdict = Literal["met", "missed", "inconclusive"]
Reason = Literal["not-sampled", "open-ended", "zero-budget", "latency", "resolution", "deadline"]
REASONS: Mapping[Reason, str] = {
    "not-sampled": "no request during the failover",
    "open-ended": "the outage's start or end was not observed",
    "zero-budget": "no request failed, but 0 s cannot be measured",
    "latency": "a request took longer than the budget",
    "resolution": "the budget lies between the bounds",
    "deadline": "the deadline is longer than the budget",
}


def judge(
    budget_s: float, interruption: Bounds, *, failed: bool, sampled: bool, latency_s: float, deadline_s: float | None
) -> tuple[BudgetVerdict, Reason | None]:
    """(the verdict, the reason if it is inconclusive).

    `failed`: a request was bad. `sampled`: a request overlapped the failover. `latency_s`: the longest one.
    """
    if interruption.lower_s > budget_s or (failed and budget_s == 0):
        return "missed", None
    doubts: Mapping[Reason, bool] = {
        "not-sampled": not sampled,
        "open-ended": interruption.upper_s is None,
        "zero-budget": budget_s == 0,
        "latency": latency_s > budget_s,
        "resolution": not interruption.within(budget_s),
        "deadline": deadline_s is None or deadline_s > budget_s,
    }
    for reason, applies in doubts.items():
        if applies:
            return "inconclusive", reason
    return "met", None


def combined(verdicts: Collection[BudgetVerdict | None]) -> BudgetVerdict | None:
    """The worst verdict. None stands for no budget."""
    for verdict in ("missed", "inconclusive", "met"):
        if verdict in verdicts:
            return verdict
    return None
