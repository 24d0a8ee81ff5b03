"""Minimal cut sets: the minimal sets of basic events that cause the top event. They are stored as a zero-suppressed
BDD (ZBDD), so that billions can be counted, summed and searched without enumeration.

Rauzy's algorithm (`families.py`) runs on the BDD of `bdd.py`: the sets that include `x` are the cut sets given `x` that
contain no cut set given not `x`. For a non-coherent tree the result is the minimal sets of events that make the top
true when all other events are false: the positive literals of its prime implicants, with supersets removed.
A. Rauzy, "Mathematical foundations of minimal cutsets", IEEE Trans. Reliability 50 (2001).
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from typing import TypeVar

from fournines.design.faulttree import search
from fournines.design.faulttree.bdd import Bdd, variable_probabilities
from fournines.design.faulttree.diagram import Diagram
from fournines.design.faulttree.families import EMPTY, NONE, Families
from fournines.design.faulttree.opened import flatten
from fournines.design.faulttree.tree import FaultTree

Number = TypeVar("Number", int, float)


@dataclass(frozen=True, slots=True)
class CutSet:
    events: tuple[str, ...]
    """Sorted by name."""
    probability: float
    """The probability that all of the events occur."""


@dataclass(frozen=True)
class CutSets:
    """The result of `minimal`. Iteration yields every cut set as a sorted tuple of events; there may be billions."""

    tree: FaultTree
    diagram: Diagram
    """The ZBDD. A module's variable expands to each of the module's own cut sets."""

    @cached_property
    def count(self) -> int:
        return self._sums([1] * len(self.diagram.names), 0, 1)[self.diagram.root]

    @cached_property
    def by_order(self) -> dict[int, int]:
        """Order (number of events) -> number of cut sets."""
        # One pass computes all counts as the digits of one integer: each event shifts by a digit, and none overflows.
        width = self.count.bit_length()
        digits = self._sums([1 << width] * len(self.diagram.names), 0, 1)[self.diagram.root]
        found: dict[int, int] = {}
        for order in range(digits.bit_length() // max(width, 1) + 1):
            digit = digits >> order * width & ((1 << width) - 1)
            if digit:
                found[order] = digit
        return found

    def rare_event(self, events: Mapping[str, float] | None = None) -> float:
        """The rare-event approximation: the sum of cut-set probabilities. An upper bound, tight if all are small."""
        return self._sums(variable_probabilities(self.tree, self.diagram, events), 0.0, 1.0)[self.diagram.root]

    def rare_event_without(
        self, groups: Iterable[Iterable[str]], events: Mapping[str, float] | None = None
    ) -> Iterator[float]:
        """For each group, `rare_event` with the probabilities of the group's events set to 0."""
        weights = variable_probabilities(self.tree, self.diagram, events)
        variable = {name: number for number, name in enumerate(self.diagram.names)}
        for group in groups:
            left = weights.copy()
            for name in group:
                # An event that is not below the top has no variable.
                if name in variable:
                    left[variable[name]] = 0.0
            yield self._sums(left, 0.0, 1.0)[self.diagram.root]

    def containing(self) -> dict[str, int]:
        """Basic event -> number of cut sets that contain it."""
        return self._derivatives([1] * len(self.diagram.names), 0, 1)

    def derivatives(self, events: Mapping[str, float] | None = None) -> dict[str, float]:
        """Basic event -> partial derivative of `rare_event` with respect to its probability."""
        return self._derivatives(variable_probabilities(self.tree, self.diagram, events), 0.0, 1.0)

    def singles(self) -> list[str]:
        """The single points of failure (cut sets of order 1), sorted."""
        found: list[str] = []
        todo = [self.diagram.root]
        while todo:
            node = todo.pop()
            while node > EMPTY:
                if self.diagram.high[node] == EMPTY:
                    variable = self.diagram.variable[node]
                    module = self.diagram.modules[variable]
                    if module < 0:
                        found.append(self.diagram.names[variable])
                    else:
                        todo.append(module)
                node = self.diagram.low[node]
        return sorted(found)

    def likeliest(self, count: int, events: Mapping[str, float] | None = None) -> list[CutSet]:
        """Up to `count` dominant cut sets, sorted by descending probability, then by events."""
        found = search.heaviest_first(self.diagram, variable_probabilities(self.tree, self.diagram, events))
        return sorted((CutSet(*each) for each in islice(found, count)), key=lambda cut: (-cut.probability, cut.events))

    def __iter__(self) -> Iterator[tuple[str, ...]]:
        return search.all_sets(self.diagram)

    def _sums(self, weights: Sequence[Number], zero: Number, one: Number) -> list[Number]:
        """Node -> sum over its sets of the product of their events' weights."""
        sums = [zero, one]
        for variable, module, low, high in self.diagram.rows:
            sums.append(sums[low] + (weights[variable] if module < 0 else sums[module]) * sums[high])
        return sums

    def _derivatives(self, weights: Sequence[Number], zero: Number, one: Number) -> dict[str, Number]:
        """Event -> partial derivative of the root's sum with respect to its weight."""
        diagram = self.diagram
        sums = self._sums(weights, zero, one)
        found = dict.fromkeys(self.tree.events, zero)
        reached = [zero] * len(sums)
        reached[diagram.root] = one
        for node in range(len(sums) - 1, 1, -1):
            variable, high = diagram.variable[node], diagram.high[node]
            module, here = diagram.modules[variable], reached[node]
            if module < 0:
                found[diagram.names[variable]] += here * sums[high]
                reached[high] += here * weights[variable]
            else:
                reached[module] += here * sums[high]
                reached[high] += here * sums[module]
            reached[diagram.low[node]] += here
        return found


def minimal(bdd: Bdd, limit_order: int | None = None, most: int = 2_000_000) -> CutSets:
    """All minimal cut sets, or only those up to order `limit_order`, which is cheaper when the full set is huge.

    Truncation counts basic events, so it flattens the modules. Raises TooManyNodesError if that exceeds `most` nodes.
    """
    if limit_order is None:
        return CutSets(bdd.tree, _minimal(bdd.diagram))
    return CutSets(bdd.tree, _truncated(flatten(bdd.diagram, bdd.order, most), limit_order))


def _minimal(diagram: Diagram) -> Diagram:
    families = Families()
    zbdd = [NONE, EMPTY]
    for variable, _, low, high in diagram.rows:
        without = zbdd[low]
        zbdd.append(families.family(variable, without, families.without(zbdd[high], without)))
    modules = [each if each < 0 else zbdd[each] for each in diagram.modules]
    return Diagram.of(diagram.names, modules, families.nodes, zbdd[diagram.root])


def _truncated(diagram: Diagram, limit: int) -> Diagram:
    """The minimal cut sets up to order `limit` of a diagram without modules."""
    least: list[float] = [math.inf, 0.0]  # node -> the fewest events that make it true
    for _, _, low, high in diagram.rows:
        least.append(min(least[low], least[high] + 1))
    # Node -> every order limit for which its cut sets are needed.
    limits: list[set[int]] = [set() for _ in least]
    limits[diagram.root].add(limit)
    for node in range(len(least) - 1, 1, -1):
        limits[node] = {most for most in limits[node] if most >= least[node]}
        for most in limits[node]:
            limits[diagram.low[node]].add(most)
            limits[diagram.high[node]].add(most - 1)
    families = Families()
    zbdd: list[dict[int, int]] = [{}, {most: EMPTY for most in limits[1] if most >= 0}]
    for node, (variable, _, low, high) in enumerate(diagram.rows, start=2):
        zbdd.append({})
        for most in limits[node]:
            without = zbdd[low].get(most, NONE)
            added = families.without(zbdd[high].get(most - 1, NONE), without)
            zbdd[node][most] = families.family(variable, without, added)
    return Diagram.of(diagram.names, diagram.modules, families.nodes, zbdd[diagram.root].get(limit, NONE))
