"""The causes of a user-visible service's downtime: each one's share of the year, and its remedy.

A single point of failure is charged its own downtime. Outages that need several parts down at once are divided among
their kinds by criticality importance, so the contributions sum to the total.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from fournines.design.faulttree.streams import YEAR_S
from fournines.design.predict.analysis import Analysis
from fournines.design.predict.delays import Delay
from fournines.design.predict.failovers import Loss
from fournines.design.predict.parts import Part
from fournines.design.predict.rates import OUTSIDE


@dataclass(frozen=True, slots=True)
class Cause:
    what: str
    yearly_s: float
    """Mean seconds of downtime per year."""
    fix: str
    parts: tuple[str, ...] = ()
    """Names of the basic events involved; empty for a failover."""
    service: str = ""
    """The one that fails over."""
    outside: bool = False
    """A site outage or an operator error."""


def causes(analysis: Analysis, losses: Iterable[Loss], more: Iterable[Cause] = ()) -> Sequence[Cause]:
    """Every cause with nonzero downtime, largest first."""
    found = [*_structure(analysis), *(cause for loss in losses for cause in _failover(loss)), *more]
    if (total := math.fsum(cause.yearly_s for cause in found)) > YEAR_S:
        found = [replace(cause, yearly_s=cause.yearly_s * YEAR_S / total) for cause in found]
    return tuple(sorted((cause for cause in found if cause.yearly_s > 0), key=lambda cause: -cause.yearly_s))


def of_delays(delays: Iterable[Delay]) -> Iterable[Cause]:
    """One for each description."""
    seconds: dict[tuple[str, str], float] = {}
    for each in delays:
        seconds[each.what, each.fix] = seconds.get((each.what, each.fix), 0.0) + each.yearly_s
    return [Cause(what, yearly_s, fix) for (what, fix), yearly_s in seconds.items()]


def _structure(analysis: Analysis) -> Iterable[Cause]:
    parts, spof = analysis.structure.parts, frozenset(analysis.structure.spofs)
    alone = {name: analysis.probabilities[name] for name in analysis.structure.spofs}
    jointly = {name: share for name, share in analysis.importance.criticality.items() if name not in spof and share > 0}
    jointly = {name: share for name, share in jointly.items() if not parts[name].chance}
    single = min(analysis.unavailability_of_spofs, analysis.unavailability) if jointly else analysis.unavailability
    for weights, unavailability in ((alone, single), (jointly, analysis.unavailability - single)):
        shares: dict[tuple[str, str], dict[str, float]] = {}
        for name, weight in weights.items():
            if weight:
                shares.setdefault(_describe(parts[name], name in spof, analysis), {})[name] = weight
        total = math.fsum(weights.values())
        for (what, fix), each in shares.items():
            yearly_s = unavailability * YEAR_S * math.fsum(each.values()) / total
            yield Cause(what, yearly_s, fix, tuple(each), outside=parts[next(iter(each))].kind in OUTSIDE)


def _describe(part: Part, spof: bool, analysis: Analysis) -> tuple[str, str]:
    """The (description, fix) under which the part is grouped with similar ones."""
    if part.kind in OUTSIDE:
        return part.name, _GLOBAL_FIXES[part.kind]
    repair = f"shorten repairs (rates.{part.rates(analysis.rates)[0].kind}.repair_hours)"
    if part.kind == "group":
        return part.name, f"a common cause, which redundancy does not mask: {repair}"
    if spof:
        return f"{part.name} (single point of failure)", _SPOF_FIXES[part.kind]
    peers = part.group if part.kind == "host" else _PLURAL.get(part.kind, f"{part.group} daemons")
    return f"too many {peers} down at once", f"{repair}, so that fewer failures overlap"


_DRILL_FIX = "run drills: each successful one justifies a higher rates.failover.coverage"
_TIMER_FIX = "shorten the failure detection timers, as far as false positives allow"
_RARER_FIX = "the timers are as short as any that were drilled: only fewer failures help"
_FENCE_FIX = "add a `bmc` to each of its hosts: there is no failover from a host that cannot be fenced"
_PLURAL = {"disk": "disks", "rack": "racks", "feed": "feeds", "switch": "switches"}
_SPOF_FIXES = {
    "host": "make the service survive this host: it lacks a standby, a vote or a replica",
    "daemon": "make the service survive this daemon: it lacks a standby, a vote or a replica",
    "disk": "store more replicas of the data than a write needs",
    "rack": "move members or replicas out of this rack",
    "feed": "add a second feed to the hosts that have only this one",
    "switch": "add a second switch to the hosts that have only this one",
}
_GLOBAL_FIXES = {
    "site": "make site outages rarer or shorter (rates.site)",
    "operator": "review changes, and rehearse them in a lab (rates.operator)",
}


def _failover(loss: Loss) -> Iterable[Cause]:
    yearly = loss.per_year * loss.share
    yield Cause(
        f"{loss.service} failovers from lost {loss.what}, {loss.seconds:.1f} s each",
        yearly * loss.coverage * loss.seconds,
        _TIMER_FIX if loss.tunable else _RARER_FIX,
        service=loss.service,
    )
    yield Cause(
        f"failed {loss.service} failovers from lost {loss.what}",
        yearly * (1 - loss.coverage) * loss.failed_seconds,
        _DRILL_FIX if loss.coverage else _FENCE_FIX,
        service=loss.service,
    )
