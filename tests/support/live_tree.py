"""Incremental evaluation of a fault tree while basic events change state one at a time."""

from __future__ import annotations

from collections.abc import Collection

from fournines.design.faulttree.tree import FaultTree, Gate


class LiveTree:
    """An update costs one step per changed input, not one per gate.

    Each gate counts its true inputs, so every kind except `imply` is evaluated without reading them. Where paths
    reconverge, a gate may flip twice during one update; the final state is correct.
    """

    def __init__(self, tree: FaultTree, true: Collection[str] = ()) -> None:
        """`true`: the basic events that have occurred initially. The tree's probabilities are ignored."""
        self._top = tree.top
        self._gates = tree.gates
        self._parents: dict[str, list[str]] = {}
        for name, gate in tree.gates.items():
            for child in gate.inputs:
                self._parents.setdefault(child, []).append(name)
        self._count = dict.fromkeys(tree.gates, 0)
        # All-false is not a consistent state (`not` of a false input is true), so evaluate every gate once.
        self._true = dict.fromkeys([*tree.gates, *tree.events], False)
        self._propagate(list(tree.gates))
        for event in true:
            self.flip(event)

    @property
    def failed(self) -> bool:
        return self._true[self._top]

    def flip(self, event: str) -> bool:
        """Toggle a basic event and return the state of the top event. Raises KeyError for an unknown event."""
        self._true[event] = not self._true[event]
        self._propagate(self._update_parents(event))
        return self._true[self._top]

    def _update_parents(self, name: str) -> list[str]:
        step = 1 if self._true[name] else -1
        parents = self._parents.get(name, [])
        for gate in parents:
            self._count[gate] += step
        return parents

    def _propagate(self, names: list[str]) -> None:
        todo = list(names)
        while todo:
            name = todo.pop()
            now = self._evaluate(self._gates[name], self._count[name])
            if now != self._true[name]:
                self._true[name] = now
                todo.extend(self._update_parents(name))

    def _evaluate(self, gate: Gate, count: int) -> bool:
        match gate.kind:
            case "and":
                return count == len(gate.inputs)
            case "or":
                return count > 0
            case "nand":
                return count < len(gate.inputs)
            case "nor" | "not":
                return count == 0
            case "atleast":
                return count >= gate.least
            case "cardinality":
                return gate.least <= count <= gate.most
            case "xor":
                return count % 2 == 1
            case "iff":
                return count in (0, len(gate.inputs))
            case "imply":
                return not self._true[gate.inputs[0]] or self._true[gate.inputs[1]]
            case "constant":
                return bool(gate.least)
