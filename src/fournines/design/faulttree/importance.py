"""Importance measures, unavailability and outage frequency of a coherent fault tree.

Z. Birnbaum, "On the importance of different components in a multicomponent system" (1969). Names and formulas follow
SCRAM's documentation (github.com/rakhimov/scram, theory), except for Fussell-Vesely, which follows probabilistic safety
assessment practice: minimal cut sets with the rare-event approximation.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from fournines.design.faulttree.bdd import Bdd
from fournines.design.faulttree.cut_sets import CutSets


@dataclass(frozen=True)
class Importance:
    """The measures for all events of a tree, computed lazily and cached. Raises ValueError like `Bdd.probability`."""

    bdd: Bdd
    events: Mapping[str, float]
    """Overrides of the tree's basic-event probabilities."""

    @cached_property
    def unavailability(self) -> float:
        """The fraction of time that the system is down: the top-event probability."""
        # Rounding may push the sum of products above 1.
        return min(1.0, self.bdd.probability(self.events))

    @cached_property
    def birnbaum(self) -> Mapping[str, float]:
        """Event -> P(top | event) - P(top | not event). SCRAM's marginal importance factor (MIF)."""
        return self.bdd.birnbaum(self.events)

    @cached_property
    def criticality(self) -> Mapping[str, float]:
        """Event -> the fraction of the top-event probability that eliminating the event would remove. SCRAM's critical
        importance factor (CIF). All 0 when the top-event probability is 0."""
        probabilities = {**self.bdd.tree.events, **self.events}
        total = self.unavailability
        return {
            name: marginal * probabilities[name] / total if total else 0.0 for name, marginal in self.birnbaum.items()
        }

    def frequency(self, failures: Mapping[str, float]) -> float:
        """The system's outage frequency, for independent repairable components, in the unit of `failures`.

        `failures` maps each event to its unconditional failure intensity, (1 - u) * lambda = u * mu; an omitted event
        never changes state. A component's failure starts an outage if the component is critical at that moment, and
        its Birnbaum importance is that probability. Raises ValueError for an unknown event.
        """
        if unknown := failures.keys() - self.bdd.tree.events.keys():
            raise ValueError(f"unknown basic event: {min(unknown)}")
        return math.fsum(self.birnbaum[name] * rate for name, rate in failures.items())


def fussell_vesely(
    cut_sets: CutSets, groups: Sequence[Collection[str]], events: Mapping[str, float]
) -> Iterator[float]:
    """The Fussell-Vesely importance of each group of events: the summed probability of the cut sets that contain at
    least one of them, divided by that of all cut sets; 0 if that total is 0.

    Accurate to about 1e-16. Raises ValueError like `Bdd.probability`.
    """
    total, derivatives = cut_sets.rare_event(events), cut_sets.derivatives(events)
    probabilities = {**cut_sets.tree.events, **events}
    several = [names for names in groups if len(names) > 1]
    without = iter(cut_sets.rare_event_without(several, events))
    for names in groups:
        if len(names) == 1:
            (name,) = names
            contribution = probabilities[name] * derivatives[name]
        else:
            contribution = max(0.0, total - next(without)) if names else 0.0
        yield contribution / total if total else 0.0
