"""Iterative enumeration of the sets of a ZBDD, by descending probability or unordered."""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fournines.design.faulttree.diagram import Diagram
from fournines.design.faulttree.families import EMPTY, NONE


@dataclass(frozen=True, slots=True)
class _Chosen:
    event: str
    before: _Chosen | None


@dataclass(frozen=True, slots=True)
class _Rest:
    """The remaining choices, as a linked list: one set of `node`, then one of each of `others`."""

    node: int
    others: _Rest | None
    best: float
    """The largest product of weights over all remaining choices."""


@dataclass(frozen=True, slots=True)
class _State:
    weight: float
    chosen: _Chosen | None
    rest: _Rest | None

    @property
    def best(self) -> float:
        return self.weight * self.rest.best if self.rest else self.weight

    def events(self) -> tuple[str, ...]:
        found: list[str] = []
        chosen = self.chosen
        while chosen is not None:
            found.append(chosen.event)
            chosen = chosen.before
        return tuple(sorted(found))


def max_products(diagram: Diagram, weights: Sequence[float]) -> list[float]:
    """Node -> the largest product of variable weights over its sets, with modules expanded."""
    found = [0.0, 1.0]
    for variable, module, low, high in diagram.rows:
        found.append(max(found[low], (weights[variable] if module < 0 else found[module]) * found[high]))
    return found


def heaviest_first(diagram: Diagram, weights: Sequence[float]) -> Iterator[tuple[tuple[str, ...], float]]:
    """Each set, sorted, with its product of weights, in descending order of that product.

    Best-first search with an exact bound, so no step is wasted: one set takes about as many steps as the diagram is
    deep.
    """
    bounds = max_products(diagram, weights)
    if diagram.root == NONE:
        return
    start = _State(1.0, None, _Rest(diagram.root, None, bounds[diagram.root]))
    heap = [(-start.best, 0, start)]
    serial = 0
    while heap:
        state = heapq.heappop(heap)[2]
        while state.rest is not None:
            state, other = _split(diagram, weights, bounds, state, state.rest)
            if other is not None:
                if other.best > state.best:
                    state, other = other, state
                serial += 1
                heapq.heappush(heap, (-other.best, serial, other))
        yield state.events(), state.weight


def all_sets(diagram: Diagram) -> Iterator[tuple[str, ...]]:
    """Each set as a sorted tuple, in no particular order."""
    weights = [0.0] * len(diagram.names)
    bounds = [0.0] * len(diagram.variable)
    todo = [] if diagram.root == NONE else [_State(1.0, None, _Rest(diagram.root, None, 0.0))]
    while todo:
        state = todo.pop()
        while state.rest is not None:
            state, other = _split(diagram, weights, bounds, state, state.rest)
            if other is not None:
                todo.append(other)
        yield state.events()


def _split(
    diagram: Diagram, weights: Sequence[float], bounds: Sequence[float], state: _State, rest: _Rest
) -> tuple[_State, _State | None]:
    """Branch on the next node's variable: the state that includes it, and the state that excludes it, if any."""
    node, others = rest.node, rest.others
    if node == EMPTY:
        return _State(state.weight, state.chosen, others), None
    then = others.best if others else 1.0
    variable, low, high = diagram.variable[node], diagram.low[node], diagram.high[node]
    module = diagram.modules[variable]
    above = _Rest(high, others, bounds[high] * then)
    if module < 0:
        included = _State(state.weight * weights[variable], _Chosen(diagram.names[variable], state.chosen), above)
    else:
        included = _State(state.weight, state.chosen, _Rest(module, above, bounds[module] * above.best))
    if low == NONE:
        return included, None
    return included, _State(state.weight, state.chosen, _Rest(low, others, bounds[low] * then))
