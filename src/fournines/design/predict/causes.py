"""The causes of a user-visible service's downtime: each one's share of the year, and its remedy.

An outage that needs several parts down at once is divided among their kinds by criticality importance, so the
contributions sum to the total.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from fournines.design.faulttree.streams import YEAR_S
from fournines.design.predict.analysis import Analysis
from fournines.design.predict.failovers import Loss
from fournines.design.predict.parts import Part


@dataclass(frozen=True, slots=True)
class Cause:
    what: str
    yearly_s: float
    """Mean seconds of downtime per year."""
    fix: str
    parts: tuple[str, ...] = ()
    """Names of the basic events involved; empty for a failover."""


def causes(analysis: Analysis, losses: Iterable[Loss]) -> Sequence[Cause]:
    """Every cause with nonzero downtime, largest first."""
    found = [*_structure(analysis), *(cause for loss in losses for cause in _failover(loss))]
    return tuple(sorted((cause for cause in found if cause.yearly_s > 0), key=lambda cause: -cause.yearly_s))


def _structure(analysis: Analysis) -> Iterable[Cause]:
    parts, spof = analysis.structure.parts, frozenset(analysis.structure.spofs)
    shares: dict[tuple[str, str], dict[str, float]] = {}
    for name, share in analysis.importance.criticality.items():
        if share:
            shares.setdefault(_describe(parts[name], name in spof), {})[name] = share
    total = math.fsum(math.fsum(each.values()) for each in shares.values())
    for (what, fix), each in shares.items():
        yield Cause(what, analysis.unavailability * YEAR_S * math.fsum(each.values()) / total, fix, tuple(each))


def _describe(part: Part, spof: bool) -> tuple[str, str]:
    """The (description, fix) under which the part is grouped with similar ones."""
    if part.kind == "group":
        return part.name, _COMMON_CAUSE_FIX
    if part.kind in ("site", "operator"):
        return part.name, _GLOBAL_FIXES[part.kind]
    if spof:
        return f"{part.name} (single point of failure)", _SPOF_FIXES[part.kind]
    peers = part.group or "hosts" if part.kind == "host" else _PLURAL.get(part.kind, f"{part.group} daemons")
    return f"too many {peers} down at once", _REDUNDANCY_FIX


_DRILL_FIX = "run drills: each successful one justifies a higher rates.failover.coverage"
_FENCE_FIX = "add a `bmc` to each of its hosts: there is no failover from a host that cannot be fenced"
_COMMON_CAUSE_FIX = (
    "limit common-cause failures: roll out changes and updates one host at a time, and use separate racks"
)
_REDUNDANCY_FIX = "add one more, or shorten repairs (spare parts, on-call staff)"
_PLURAL = {"disk": "disks", "rack": "racks", "feed": "feeds", "switch": "switches"}
_SPOF_FIXES = {
    "host": "add a host with the same roles",
    "daemon": "run the service on one more host",
    "disk": "replicate the data",
    "rack": "spread its hosts over more racks",
    "feed": "give every rack a second feed",
    "switch": "give every rack a second switch",
}
_GLOBAL_FIXES = {
    "site": "add a second region at another site",
    "operator": "review changes, rehearse them in a lab, and apply them one host at a time",
}


def _failover(loss: Loss) -> Iterable[Cause]:
    yearly = loss.per_year * loss.share
    yield Cause(
        f"{loss.service} failovers from lost {loss.what}, {loss.seconds:.1f} s each",
        yearly * loss.coverage * loss.seconds,
        "shorten the failure detection timers, as far as false positives allow",
    )
    yield Cause(
        f"failed {loss.service} failovers from lost {loss.what}",
        yearly * (1 - loss.coverage) * loss.failed_seconds,
        _DRILL_FIX if loss.coverage else _FENCE_FIX,
    )
