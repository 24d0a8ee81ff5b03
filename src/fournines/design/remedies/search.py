"""Tries combinations of changes until the SLO is met.

A greedy pass finds some combination, and an exhaustive pass then tries all that are no larger. The work is limited by a
count, not by the clock, so the result is the same on every machine.

The design comes first. If it cannot meet the SLO alone, the search runs for the best plausible site, whose rates are
then raised as far as the SLO allows.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import combinations
from typing import cast

from fournines.design.checks import Design, catalogue
from fournines.design.faulttree.streams import YEAR_S
from fournines.design.predict.analysis import Analysis
from fournines.design.predict.prediction import Prediction
from fournines.design.predict.rates import OUTSIDE, rates
from fournines.design.remedies.change import Change, Remedies, Remedy
from fournines.design.remedies.site import Site
from fournines.design.remedies.topology import RULES, File
from fournines.design.remedies.tuning import Setting, settings
from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.model.spec.document import Mapping as Document
from fournines.model.spec.document import plain

Load = Callable[[Sequence[str]], tuple[Cloud, Document]]
"""Loads the design with further `--set` arguments."""
_Move = int | Setting
"""An int is an index into `RULES`."""
_Plan = tuple[_Move, ...]

_OPTIONS = 3
_WORK = 100_000
"""The limit of the exhaustive pass, in hosts times trials: a few seconds."""
_REBUILD = 100
"""The cost of new fault trees, in trials."""
_WORTHWHILE = 0.01
"""If the SLO is out of reach, a change is listed only if it saves this share of the downtime."""


def is_quick(predictions: Sequence[Prediction]) -> bool:
    """Whether the search takes only seconds: it solves many variants of the design."""
    return all(len(each.cloud.hosts) <= 200 and each.analysis.structure.voters <= 5 for each in predictions)


def remedies(predictions: Sequence[Prediction], document: Document, load: Load) -> Remedies | None:
    """The fewest changes with which all these services of one cloud meet the SLO; None if they already do."""
    if all(each.sla_met for each in predictions):
        return None
    search = _Search(predictions, document, load)
    site = Site.best(predictions[0].cloud)
    if site is None or search.unavoidable_s() <= predictions[0].budget_s:
        found = _fewest(search)
        if site is None or found.options[0].worst.sla_met:
            return found
    return _fewest(_Search(site.predicted(predictions), document, load, site))


def _fewest(search: _Search) -> Remedies:
    if search.meets(()):
        return Remedies((search.remedy(()),), fewest=True)
    closest = search.greedy()
    met = search.meets(closest)
    plans, fewest = search.exhaustive(len(closest) if met else len(search.settings) + len(RULES))
    if not plans and not met:
        return Remedies((search.remedy(closest),), fewest=False)
    plans.sort(key=search.rank)
    # Alternatives to a long plan mostly repeat it.
    shown = [plan for plan in plans if len(plan) <= 2][:_OPTIONS] or plans[:1] or [closest]
    return Remedies(tuple(search.remedy(search.relaxed(plan)) for plan in shown), fewest)


@dataclass(frozen=True)
class _Variant:
    """The design after some rules."""

    design: Design
    document: Document
    changes: tuple[Change, ...]

    @cached_property
    def file(self) -> File:
        return cast("File", plain(self.document))

    @cached_property
    def errors(self) -> set[str]:
        """Fencing is left out: it depends on the cabling of BMCs, for which new ones have only placeholders."""
        checks = (check for name, check in catalogue().items() if name not in ("slo", "fencing"))
        return {each.code for check in checks for each in check.check(self.design) if each.severity == "error"}


class _Search:
    def __init__(
        self, predictions: Sequence[Prediction], document: Document, load: Load, site: Site | None = None
    ) -> None:
        """With a `site`, the predictions are at its rates, and it is part of every remedy."""
        cloud = predictions[0].cloud
        self._site = site
        self.settings: _Plan = tuple(settings(cloud))
        self._load, self._budget_s, self._hosts = load, predictions[0].budget_s, len(cloud.hosts)
        self._names = [each.name for each in sorted(predictions, key=lambda each: -each.downtime_s)]
        self._base = _Variant(Design(cloud), document, ())
        self._variants: dict[tuple[int, ...], _Variant | None] = {(): self._base}
        self._analyses: dict[tuple[tuple[int, ...], frozenset[Setting], str], Analysis] = {
            ((), frozenset(), each.name): each.analysis for each in predictions
        }
        self._work = 0

    def unavoidable_s(self) -> float:
        """A lower bound on the worst service's downtime after any plan: no rule removes a common cause."""
        analysis = next(self._predict(self._base, self.settings)).analysis
        common = (
            name for name in analysis.structure.spofs if analysis.structure.parts[name].kind in ("group", *OUTSIDE)
        )
        return YEAR_S * (1 - math.prod(1 - analysis.probabilities[name] for name in common))

    def greedy(self) -> _Plan:
        """Lower every setting, add the most helpful rules until the SLO is met, then drop what is not needed."""
        plan, now = self.settings, self.downtime(self.settings)
        while now > self._budget_s:
            # The worst service may need two rules, or share its rank with another, so all services count.
            best = min([plan, *((*plan, rule) for rule in range(len(RULES)) if rule not in plan)], key=self._excess)
            if best == plan:
                break
            plan, now = best, self.downtime(best)
        for move in sorted(plan, key=lambda move: self._first(_without(plan, move))):
            limit = self._budget_s if now <= self._budget_s else self.downtime(plan) * (1 + _WORTHWHILE)
            if self._within(_without(plan, move), limit):
                plan = _without(plan, move)
        return plan

    def exhaustive(self, most: int) -> tuple[list[_Plan], bool]:
        """The smallest plans of at most `most` moves that meet the SLO, and whether smaller ones are ruled out."""
        self._work = 0
        hopeful: dict[_Plan, bool] = {}
        for size in range(1, most + 1):
            found: list[_Plan] = []
            for rules in (each for n in range(size + 1) for each in combinations(range(len(RULES)), n)):
                for chosen in combinations(self.settings, size - len(rules)):
                    if self._work > _WORK:
                        return found, bool(found) or size == most
                    if rules not in hopeful:
                        hopeful[rules] = self.meets((*rules, *self.settings))
                    if not hopeful[rules]:
                        break
                    if self.meets((*rules, *chosen)):
                        found.append((*rules, *chosen))
            if found:
                return found, True
        return [], False

    def relaxed(self, plan: _Plan) -> _Plan:
        """The plan with each setting lowered no further than the SLO needs."""
        for index, move in enumerate(plan):
            if isinstance(move, Setting):
                milder = ((*plan[:index], replace(move, values=(v,)), *plan[index + 1 :]) for v in move.values[:0:-1])
                plan = next(filter(self.meets, milder), plan)
        return plan

    def rank(self, plan: _Plan) -> tuple[int, int, float]:
        """A timer or a cable can be changed today, a host must be bought, and a repair time is only an intention."""
        variant = self._variant(_rules(plan)) or self._base
        return len(_repairs(plan)), sum(change.kind == "host" for change in variant.changes), self.downtime(plan)

    def remedy(self, plan: _Plan) -> Remedy:
        variant = self._variant(_rules(plan)) or self._base
        changes = (*variant.changes, *(each.change for each in plan if isinstance(each, Setting)))
        predictions = list(self._predict(variant, plan))
        if self._site:
            site = self._site.relaxed(predictions)
            changes = (site.change, *changes)
            predictions = site.predicted(predictions)
        return Remedy(changes, max(predictions, key=lambda each: each.downtime_s))

    def meets(self, plan: _Plan) -> bool:
        return self._within(plan, self._budget_s)

    def downtime(self, plan: _Plan) -> float:
        return max(self._downtimes(plan))

    def _within(self, plan: _Plan, limit: float) -> bool:
        return all(seconds <= limit for seconds in self._downtimes(plan))

    def _first(self, plan: _Plan) -> float:
        return next(self._downtimes(plan))

    def _excess(self, plan: _Plan) -> float:
        return sum(max(0.0, seconds - self._budget_s) for seconds in self._downtimes(plan))

    def _downtimes(self, plan: _Plan) -> Iterator[float]:
        """Lazily, the likely worst first. Ends with infinity if the design is unusable or has a new kind of error."""
        variant = self._variant(_rules(plan))
        if variant is None:
            yield math.inf
            return
        self._work += self._hosts
        try:
            yield from (each.downtime_s for each in self._predict(variant, plan))
        except NinesError:
            yield math.inf
        if variant.changes and not variant.errors <= self._base.errors:
            yield math.inf

    def _predict(self, variant: _Variant, plan: _Plan) -> Iterator[Prediction]:
        cloud, rules, repairs = variant.design.cloud, _rules(plan), _repairs(plan)
        if self._site:
            cloud = self._site.apply(cloud)
        for move in plan:
            if isinstance(move, Setting):
                cloud = move.apply(cloud)
        for name in self._names:
            if (rules, repairs, name) not in self._analyses:
                untuned = self._analyses.get((rules, frozenset(), name)) or variant.design.analyses[name]
                self._analyses[rules, repairs, name] = replace(untuned, rates=rates(cloud))
            yield Prediction(self._analyses[rules, repairs, name], cloud)

    def _variant(self, rules: tuple[int, ...]) -> _Variant | None:
        """None if a rule proposes nothing, or the changed file is invalid."""
        if rules not in self._variants:
            self._variants[rules] = None
            before = self._variant(rules[:-1])
            if before and (change := RULES[rules[-1]](before.design.cloud, before.file)):
                changes = (*before.changes, change)
                self._work += _REBUILD * self._hosts
                try:
                    cloud, document = self._load([edit for each in changes for edit in each.edits])
                except NinesError:
                    return None
                self._variants[rules] = _Variant(Design(cloud), document, changes)
        return self._variants[rules]


def _rules(plan: Iterable[_Move]) -> tuple[int, ...]:
    return tuple(sorted(move for move in plan if isinstance(move, int)))


def _repairs(plan: Iterable[_Move]) -> frozenset[Setting]:
    return frozenset(move for move in plan if isinstance(move, Setting) and move.kind == "repair")


def _without(plan: _Plan, move: _Move) -> _Plan:
    return tuple(each for each in plan if each != move)
