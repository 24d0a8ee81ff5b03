"""Exact top-event probability and its partial derivatives, from a binary decision diagram (BDD).

The tree is split into independent modules (`modules.py`). Each module gets its own BDD, in which its submodules are
variables like basic events. All BDDs share one array in topological order, children first. One bottom-up pass then
yields all probabilities and one top-down pass all derivatives, both linear in the number of nodes.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass

from fournines.design.faulttree.diagram import Diagram
from fournines.design.faulttree.gates import root
from fournines.design.faulttree.graph import check, children_first
from fournines.design.faulttree.modules import split
from fournines.design.faulttree.nodes import FALSE, TRUE, Nodes, TooManyNodesError
from fournines.design.faulttree.order import CANDIDATES
from fournines.design.faulttree.tree import FaultTree

_HINT_DIVISOR = 2
_ROUND_DIVISORS = (64, 16, 4, 1)
"""In each round, every candidate variable order may use the node limit divided by that round's number."""


@dataclass(frozen=True, slots=True)
class Bdd:
    """A fault tree compiled for repeated queries. Build it with `Bdd.of`."""

    tree: FaultTree
    order: Sequence[str]
    """The variable order of the events below the top, a module's events adjacent. As given to `Bdd.of`, if given."""
    diagram: Diagram
    """Every module is false when none of its events has occurred, so that its own cut sets make it true. A gate that
    is true in that state is stored as its complement."""

    @staticmethod
    def of(
        tree: FaultTree, order: Sequence[str] | None = None, most: int = 2_000_000, *, hint: Sequence[str] = ()
    ) -> Bdd:
        """Compile a tree. With `order`: a single BDD in exactly that variable order, without modules. Otherwise one
        BDD for each module, in the first candidate order that stays small; the caller's `hint` is tried first.

        Raises ValueError for an invalid tree (`graph.check`), and for an order that omits an event below the top,
        repeats one or names an unknown one. Raises TooManyNodesError when a module needs more than `most` nodes in
        every order tried. A million nodes take about 0.4 GB.
        """
        check(tree)
        if order is None:
            return _Builder(tree, most, hint).modular()
        names = set(order)
        used = {each for name in children_first(tree) for each in tree.gates[name].inputs} or {tree.top}
        invalid = (names - tree.events.keys()) | ((used & tree.events.keys()) - names)
        if invalid or len(names) < len(order):
            raise ValueError(f"the order must list each event once: {', '.join(sorted(invalid)) or 'duplicate event'}")
        return _Builder(tree, most).monolithic(order)

    @property
    def size(self) -> int:
        """The number of non-terminal nodes."""
        return self.diagram.size

    def probability(self, events: Mapping[str, float] | None = None) -> float:
        """The top-event probability. `events` overrides the probabilities of basic events.

        Raises ValueError for an unknown event or a probability outside [0, 1].
        """
        return self._bottom_up(self._probabilities(events))[0][self.diagram.root]

    def birnbaum(self, events: Mapping[str, float] | None = None) -> dict[str, float]:
        """Basic event -> Birnbaum importance: P(top | event) - P(top | not event), the partial derivative.

        The absolute error is about 1e-16 of the larger probability. Raises ValueError like `probability`.
        """
        probabilities = self._probabilities(events)
        true, false = self._bottom_up(probabilities)
        found = dict.fromkeys(self.tree.events, 0.0)
        diagram = self.diagram
        reached = [0.0] * len(true)
        reached[diagram.root] = 1.0
        for node in range(len(true) - 1, 1, -1):
            variable, low, high = diagram.variable[node], diagram.low[node], diagram.high[node]
            module, here = diagram.modules[variable], reached[node]
            derivative = here * (true[high] - true[low])
            if module < 0:
                found[diagram.names[variable]] += derivative
                yes = probabilities[variable]
                no = 1.0 - yes
            else:
                reached[module] += derivative
                yes, no = true[module], false[module]
            reached[high] += here * yes
            reached[low] += here * no
        return found

    def evaluate(self, events: Set[str]) -> bool:
        """Whether the top event occurs when exactly these basic events have occurred."""
        values = [False, True]
        for variable, module, low, high in self.diagram.rows:
            true = self.diagram.names[variable] in events if module < 0 else values[module]
            values.append(values[high if true else low])
        return values[self.diagram.root]

    def _probabilities(self, events: Mapping[str, float] | None) -> list[float]:
        return variable_probabilities(self.tree, self.diagram, events)

    def _bottom_up(self, probabilities: Sequence[float]) -> tuple[list[float], list[float]]:
        """Node -> P(true), and node -> P(false). Both are sums of products, without subtraction, so that tiny
        probabilities keep their relative precision.
        """
        true, false = [0.0, 1.0], [1.0, 0.0]
        for variable, module, low, high in self.diagram.rows:
            if module < 0:
                yes = probabilities[variable]
                no = 1.0 - yes
            else:
                yes, no = true[module], false[module]
            true.append(yes * true[high] + no * true[low])
            false.append(yes * false[high] + no * false[low])
        return true, false


def variable_probabilities(tree: FaultTree, diagram: Diagram, events: Mapping[str, float] | None) -> list[float]:
    """Variable -> probability from `events`, else from the tree; 0 for a module. Raises ValueError if invalid."""
    found = {**tree.events, **(events or {})}
    if len(found) > len(tree.events):
        raise ValueError(f"unknown basic event: {min(found.keys() - tree.events.keys())}")
    for name, probability in found.items():
        if not 0.0 <= probability <= 1.0:
            raise ValueError(f"the probability of {name} is {probability}, not between 0 and 1")
    return [found[name] if module < 0 else 0.0 for name, module in zip(diagram.names, diagram.modules, strict=True)]


class _Builder:
    def __init__(self, tree: FaultTree, most: int, hint: Sequence[str] = ()) -> None:
        self.tree = tree
        self.most = most
        self.rank = {name: number for number, name in enumerate(hint)}
        self.nodes = Nodes()
        self.names: list[str] = []
        self.modules: list[int] = []
        self.tops: dict[str, int] = {}
        """Module -> its root node, before `_leaf` complements it where necessary."""

    def monolithic(self, order: Sequence[str]) -> Bdd:
        self.nodes.limit = self.most
        return self._finish(self._compile(self.tree, order), order)

    def modular(self) -> Bdd:
        orders: dict[str, Sequence[str]] = {}
        for part in split(self.tree):
            orders[part.top], self.tops[part.top] = self._first_fitting_order(part)
            # A module takes the rank of its first event.
            self.rank[part.top] = min((self.rank[name] for name in part.events if name in self.rank), default=0)
            self.nodes.clear_caches()
        order: list[str] = []
        todo = [self.tree.top]
        while todo:
            name = todo.pop()
            if name in orders and name not in self.tree.events:
                todo += reversed(orders[name])
            else:
                order.append(name)
        return self._finish(self.tops[self.tree.top], order)

    def _finish(self, top: int, order: Sequence[str]) -> Bdd:
        return Bdd(self.tree, tuple(order), Diagram.of(self.names, self.modules, self.nodes, top))

    def _first_fitting_order(self, part: FaultTree) -> tuple[Sequence[str], int]:
        """A variable order whose BDD fits, and its root. Tries the candidates in rounds with a growing node limit."""
        nodes, variables = len(self.nodes.level), len(self.names)
        tries = [(divisor, candidate) for divisor in _ROUND_DIVISORS for candidate in CANDIDATES]
        if part.events.keys() <= self.rank.keys():
            tries.insert(0, (_HINT_DIVISOR, self._hinted))
        for divisor, candidate in tries:
            order = candidate(part)
            self.nodes.limit = nodes + self.most // divisor
            try:
                return order, self._compile(part, order)
            except TooManyNodesError:
                self.nodes.clear_caches(nodes)
                del self.names[variables:], self.modules[variables:]
        raise TooManyNodesError(f"{part.top}: more than {self.most} nodes in all {len(CANDIDATES)} variable orders")

    def _hinted(self, part: FaultTree) -> list[str]:
        return sorted(part.events, key=lambda name: self.rank[name])

    def _compile(self, part: FaultTree, order: Sequence[str]) -> int:
        leaves = {name: self._leaf(name) for name in order}
        return root(part, leaves, self.nodes)

    def _leaf(self, name: str) -> int:
        module = self.tops.get(name, -1)
        if module in (FALSE, TRUE):
            return module
        complemented = module >= 0 and self._value_without_events(module) == TRUE
        self.names.append(name)
        self.modules.append(self.nodes.ite(module, FALSE, TRUE) if complemented else module)
        return self.nodes.node(len(self.names) - 1, int(complemented), int(not complemented))

    def _value_without_events(self, node: int) -> int:
        while node > 1:
            node = self.nodes.low[node]
        return node
