"""The fault tree of one user-visible service with its event probabilities, and the measures derived from it."""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property

from fournines.design.faulttree.cut_sets import CutSet
from fournines.design.faulttree.importance import Importance
from fournines.design.faulttree.tree import FaultTree
from fournines.design.predict.domains import Domains
from fournines.design.predict.parts import HUMAN_ERROR, SITE, Part
from fournines.design.predict.rates import Rate, rates
from fournines.design.predict.structure import Structure, Structures
from fournines.design.predict.visible import Visible, self_hosted
from fournines.model.cloud import Cloud


@dataclass(frozen=True)
class Analysis:
    """Derived values are computed lazily and cached."""

    visible: Visible
    structure: Structure
    rates: Mapping[str, Rate]
    domains: Domains

    @cached_property
    def probabilities(self) -> Mapping[str, float]:
        """Part -> unavailability."""
        unavailability = self._by_kind(Part.unavailability)
        return {name: unavailability(part) for name, part in self.structure.parts.items()}

    @cached_property
    def per_year(self) -> Callable[[Part], float]:
        """Part -> failures per year."""
        return self._by_kind(Part.per_year)

    @property
    def tree(self) -> FaultTree:
        """The structure's tree with the event probabilities filled in."""
        return replace(self.structure.tree, events=self.probabilities)

    @cached_property
    def importance(self) -> Importance:
        """Importance measures of the parts. Failover time is not included."""
        return Importance(self.structure.bdd, self.probabilities)

    @property
    def unavailability(self) -> float:
        """The exact fraction of time in which too few parts are up. Failover time is not included."""
        return self.importance.unavailability

    @property
    def unavailability_of_spofs(self) -> float:
        """The fraction of time in which a single point of failure is down: a lower bound that needs no BDD."""
        return 1 - math.prod(1 - self.probabilities[name] for name in self.structure.spofs)

    @cached_property
    def outages_per_year(self) -> float:
        """The frequency of the top event. Failovers are not included."""
        return self.importance.frequency({name: self.per_year(part) for name, part in self.structure.parts.items()})

    def likeliest(self, count: int) -> list[CutSet]:
        """The most probable minimal cut sets, in descending order."""
        return self.structure.cut_sets.likeliest(count, self.probabilities)

    def _by_kind(self, figure: Callable[[Part, Mapping[str, Rate]], float]) -> Callable[[Part], float]:
        """Memoize `figure` by kind of part, since all parts of one kind have the same rates."""
        known: dict[Hashable, float] = {}

        def of(part: Part) -> float:
            key = part.rate_key
            if key not in known:
                known[key] = figure(part, self.rates)
            return known[key]

        return of


def analyse(cloud: Cloud) -> Iterator[Analysis]:
    """An analysis of each user-visible service that the cloud runs itself, in display order."""
    known = rates(cloud)
    everywhere = [part for part in (SITE, HUMAN_ERROR) if known[part.kind].counted]
    structures = Structures(cloud, everywhere)
    domains = Domains(cloud)
    for visible in self_hosted(cloud):
        yield Analysis(visible, structures.of(visible), known, domains)
