"""Variable-ordering heuristics for BDDs. Finding the best order is NP-hard, and a bad order makes a BDD exponentially
large. No heuristic suits every tree, so several are tried in turn.

A BDD grows with the state that it must carry from one variable to the next. Events of the same gate should therefore be
close together, and widely shared events early. Depth-first traversal achieves the first; its input order is the choice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from fournines.design.faulttree.graph import children_first
from fournines.design.faulttree.tree import FaultTree

_ROUNDS = 60
_PATIENCE = 4
"""The number of rounds without improvement after which `force_refined` stops."""


def shared_first(tree: FaultTree) -> list[str]:
    """Depth-first order that visits the inputs with the most parents first."""
    uses = Counter(each for name in children_first(tree) for each in tree.gates[name].inputs)
    return _depth_first(tree, lambda name: -uses[name])


def light_first(tree: FaultTree) -> list[str]:
    """Depth-first order that visits the inputs with the fewest events below them first, counted once per path."""
    weights = dict.fromkeys(tree.events, 1)
    for name in children_first(tree):
        # Capped, because shared gates can double the number of paths at each level.
        weights[name] = min(sum(weights[each] for each in tree.gates[name].inputs), 1 << 40)
    return _depth_first(tree, lambda name: weights[name])


def force_refined(start: Callable[[FaultTree], Sequence[str]]) -> Callable[[FaultTree], list[str]]:
    """Refine the order `start`: move gates and their inputs towards each other until the total span stops shrinking.

    FORCE: F. Aloul, I. Markov, K. Sakallah, "FORCE: a fast and easy-to-implement variable-ordering heuristic", GLSVLSI
    2003. Brings together related events that are listed far apart in the tree.
    """

    def order(tree: FaultTree) -> list[str]:
        position = {name: float(number) for number, name in enumerate(start(tree))}
        hyperedges: list[tuple[str, ...]] = []
        for name in children_first(tree):
            inputs = tuple(dict.fromkeys(tree.gates[name].inputs))
            position[name] = _mean([position[each] for each in inputs])
            hyperedges.append((name, *inputs))
        best = ranked = sorted(position, key=lambda name: position[name])
        shortest, idle = float("inf"), 0
        for _ in range(_ROUNDS):
            rank = {name: number for number, name in enumerate(ranked)}
            length = 0
            pulls: dict[str, list[float]] = {name: [] for name in ranked}
            for hyperedge in hyperedges:
                positions = [rank[name] for name in hyperedge]
                length += max(positions) - min(positions)
                centre = _mean(positions)
                for name in hyperedge:
                    pulls[name].append(centre)
            if length < shortest:
                best, shortest, idle = ranked, length, 0
            else:
                idle += 1
                if idle == _PATIENCE:
                    break
            ranked = sorted(ranked, key=lambda name: _mean(pulls[name]) if pulls[name] else rank[name])
        return [name for name in best if name in tree.events]

    return order


CANDIDATES: tuple[Callable[[FaultTree], list[str]], ...] = (
    shared_first,
    light_first,
    force_refined(light_first),
    force_refined(shared_first),
)
"""Cheapest first. Each returns the events below the top."""


def _depth_first(tree: FaultTree, key: Callable[[str], int]) -> list[str]:
    found: dict[str, None] = {}
    entered: set[str] = set()
    todo = [tree.top]
    while todo:
        name = todo.pop()
        if name in tree.events:
            found[name] = None
        elif name not in entered:
            entered.add(name)
            todo += sorted(dict.fromkeys(tree.gates[name].inputs), key=key)[::-1]
    return list(found)


def _mean(values: Sequence[float]) -> float:
    return sum(values) / len(values) if values else 0.0
