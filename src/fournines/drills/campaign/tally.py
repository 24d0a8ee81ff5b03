"""Aggregates outcomes by kind of fault. Pure."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.drills.campaign.outcome import Outcome, Worst
from fournines.drills.faults import recorded


@dataclass(frozen=True, slots=True)
class Tally:
    """The outcomes of one kind of fault."""

    fault: str
    results: Mapping[str, int]
    """Result -> number of drills."""
    worst: Worst | None
    """The longest outage in any drill with a valid measurement; None without such a drill."""
    p95_s: float | None
    """The nearest-rank p95 of those drills' worst upper bounds; None if unknown or without such a drill."""
    over: int
    """Number of drills with an outage over budget."""
    only_over: int
    """How many of them have the result `ok`."""

    @property
    def runs(self) -> int:
        return sum(self.results.values())

    def as_json(self) -> dict[str, Any]:
        return {
            "fault": self.fault,
            "runs": self.runs,
            "results": dict(self.results),
            "worst": self.worst and self.worst.as_json(),
            "p95_s": self.p95_s,
            "over_budget": self.over,
        }


def tallies(outcomes: Iterable[Outcome]) -> list[Tally]:
    """One tally for each kind of fault, sorted by name."""
    found: dict[str, list[Outcome]] = {}
    for outcome in outcomes:
        known = recorded(outcome.fault, outcome.target)
        found.setdefault(known.kind if known else outcome.fault, []).append(outcome)
    return [_tally(fault, found[fault]) for fault in sorted(found)]


def _tally(fault: str, outcomes: Sequence[Outcome]) -> Tally:
    measured = [outcome for outcome in outcomes if outcome.measured and outcome.worst]
    worst = sorted((one.worst for one in measured if one.worst), key=lambda each: each.length)
    rank = math.ceil(0.95 * len(worst)) - 1
    return Tally(
        fault=fault,
        results=Counter(str(one.result) for one in outcomes),
        worst=worst[-1] if worst else None,
        p95_s=worst[rank].upper_s if worst else None,
        over=sum(bool(one.over) for one in measured),
        only_over=sum(one.over_budget and one.result == "ok" for one in outcomes),
    )
