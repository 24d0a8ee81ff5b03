"""P(SLO met) for each user-visible service: the probability that a year's downtime stays within its budget.

A world is one draw of all uncertain parameters: each failure rate, and each takeover's coverage and mean duration. The
probability is computed in each world; the result is its mean and interval over worlds. All services share the same
worlds. Repair times, common-cause shares and the structure are treated as known.

The frequency of a single-part outage scales with that part's failure rate. The frequency of multi-part outages scales
with the most likely cut sets, assuming that a part's unavailability is proportional to its rates. Outage durations are
as predicted.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from fournines.design.predict.rates import OUTSIDE
from fournines.report.posterior.figure import Figure, Reals, rounded
from fournines.report.posterior.model import Model
from fournines.report.posterior.takeovers import TakeoverEvidence, assumed
from fournines.report.posterior.years import Outages, within, within_each

Key = tuple[str, str]
"""Identifies a takeover: the service, and `hosts` or `daemons`."""


@dataclass(frozen=True, slots=True)
class Worlds:
    """`count` draws of each uncertain parameter."""

    factors: Mapping[str, Reals]
    """Kind of rate -> its draws, as multiples of the predicted rate."""
    evidence: Mapping[Key, TakeoverEvidence]
    assumption: tuple[float, float, float]
    """The assumed coverage: mean, low, high."""
    count: int
    seed: int

    def factor(self, kinds: Mapping[str, float]) -> Reals:
        """The factor for a frequency that has these shares by kind of rate."""
        parts = [share * self.factors.get(kind, np.ones(self.count)) for kind, share in kinds.items()]
        return np.sum(parts, axis=0) if parts else np.ones(self.count)


@dataclass(frozen=True, slots=True)
class Influence:
    """The sensitivity of P(SLO met) to one uncertain parameter."""

    name: str
    share: float
    """The parameter's share of the uncertainty: its squared rank correlation with the probability, normalised."""
    assumed: bool
    """Neither a drill nor a published figure supports the parameter."""
    figure: Figure
    """The parameter itself: a coverage, seconds, or a multiple of the predicted rate."""

    def as_json(self) -> Mapping[str, Any]:
        return {"name": self.name, "share": rounded(self.share), "assumed": self.assumed, **self.figure.as_json()}


@dataclass(frozen=True, slots=True)
class Service:
    """One user-visible service."""

    name: str
    title: str
    budget_s: float
    """The downtime that the SLO allows in a year."""
    met: Figure
    """P(yearly downtime <= budget), over worlds."""
    own_met: Figure
    """The same for the cloud's own share: without site outages and operator errors."""
    met_assumed: float
    """The prior: the same probability from the rates file alone, without drills."""
    minutes: Figure
    """Mean minutes a year, over worlds."""
    influences: tuple[Influence, ...]
    """Largest share first."""
    undrilled: tuple[str, ...]
    """The takeovers that no drill exercised."""

    def as_json(self) -> Mapping[str, Any]:
        return {
            "name": self.name,
            "title": self.title,
            "budget_minutes": rounded(self.budget_s / 60),
            "p_within_budget": self.met.as_json(),
            "p_own_within_budget": self.own_met.as_json(),
            "p_if_nothing_were_drilled": rounded(self.met_assumed),
            "mean_minutes_per_year": self.minutes.as_json(),
            "influences": [each.as_json() for each in self.influences],
            "undrilled": list(self.undrilled),
        }


def service(model: Model, worlds: Worlds, bases: Mapping[str, str]) -> Service:
    """`bases` maps each kind of rate to its basis in the rates file: `published`, `assumed`, ..."""
    sources: list[Outages] = []
    outside: list[Outages] = []
    for stream, outages in zip(model.outages, _structure(model, worlds), strict=True):
        (outside if stream.cause in OUTSIDE else sources).append(outages)
    prior_sources = [*sources, *outside]
    drawn: list[tuple[str, bool, Reals]] = []
    kinds = {kind for cut in model.cuts for part in cut.kinds for kind in part}
    for takeover in model.takeovers:
        observed = worlds.evidence[takeover.key]
        kinds |= takeover.kinds.keys()
        per_year = takeover.per_year * takeover.share * worlds.factor(takeover.kinds)
        coverage = observed.coverage(worlds.assumption, worlds.count, worlds.seed)
        seconds = observed.seconds(model.column, worlds.count, worlds.seed)
        failed = np.full(worlds.count, takeover.failed_seconds)
        sources += [Outages(per_year * coverage, seconds, False), Outages(per_year * (1 - coverage), failed, True)]
        prior = np.zeros(worlds.count)
        if takeover.coverage:
            prior = assumed(worlds.assumption, worlds.count, worlds.seed, *takeover.key)
        bound = np.full(worlds.count, takeover.seconds)
        prior_sources += [Outages(per_year * prior, bound, False), Outages(per_year * (1 - prior), failed, True)]
        label = f"{takeover.service}, lost {takeover.what}"
        drawn.append((f"coverage of {label}", observed.assumed, coverage))
        drawn.append((f"seconds of {label}", observed.assumed, seconds))
    drawn += [(f"rate of {kind}", bases.get(kind) == "assumed", worlds.factors[kind]) for kind in sorted(kinds)]
    own_met, met = within_each([sources, outside], model.budget_s, worlds.count)
    minutes = sum((each.per_year * each.mean_s for each in (*sources, *outside)), np.zeros(worlds.count)) / 60
    return Service(
        model.name,
        model.title,
        model.budget_s,
        Figure.of(met),
        Figure.of(own_met),
        float(within(prior_sources, model.budget_s, worlds.count).mean()),
        Figure.of(minutes),
        tuple(_influences(drawn, met)),
        tuple(f"{each.service}, lost {each.what}" for each in model.takeovers if worlds.evidence[each.key].assumed),
    )


def _structure(model: Model, worlds: Worlds) -> Iterator[Outages]:
    """The outages that no drill measures, in the model's order."""
    multi_part = _multi_part_factor(model, worlds)
    for each in model.outages:
        factor = worlds.factor({each.cause: 1.0}) if each.cause else multi_part
        yield Outages(each.per_year * factor, np.full(worlds.count, each.mean_s), True)


def _multi_part_factor(model: Model, worlds: Worlds) -> Reals:
    """The frequency of multi-part outages, as a multiple of the predicted one."""
    known: dict[tuple[tuple[str, float], ...], Reals] = {}
    total, weight = np.zeros(worlds.count), 0.0
    for cut in (cut for cut in model.cuts if len(cut.parts) > 1):
        product = np.full(worlds.count, cut.probability)
        for kinds in cut.kinds:
            key = tuple(kinds.items())
            if key not in known:
                known[key] = worlds.factor(kinds)
            product = product * known[key]
        total += product
        weight += cut.probability
    return total / weight if weight else np.ones(worlds.count)


def _influences(drawn: Sequence[tuple[str, bool, Reals]], met: Reals) -> Sequence[Influence]:
    squares = [_correlation(values, met) ** 2 for _, _, values in drawn]
    total = math.fsum(squares)
    found = [
        Influence(name, square / total if total else 0.0, is_assumed, Figure.of(values))
        for (name, is_assumed, values), square in zip(drawn, squares, strict=True)
    ]
    return sorted(found, key=lambda each: (-each.share, each.name))


def _correlation(one: Reals, other: Reals) -> float:
    """Spearman's rank correlation; 0 if either input is constant."""
    if np.ptp(one) == 0 or np.ptp(other) == 0:
        return 0.0
    return float(np.corrcoef(_ranks(one), _ranks(other))[0, 1])


def _ranks(values: Reals) -> Reals:
    return np.argsort(np.argsort(values, kind="stable"), kind="stable").astype(np.float64)
