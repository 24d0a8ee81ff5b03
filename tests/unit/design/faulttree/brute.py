"""A reference solver that enumerates all states. Independent of the code under test, and slow beyond 18 events."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from fournines.design.faulttree.tree import FaultTree, Gate

Truth = npt.NDArray[np.bool_]


def truth(tree: FaultTree, names: Iterable[str]) -> Truth:
    """The truth table of the top event; bit `i` of a state is `names[i]`. Recursive, so only for shallow trees."""
    ordered = list(names)
    states = np.arange(1 << len(ordered))
    known: dict[str, Truth] = {name: (states >> bit & 1).astype(bool) for bit, name in enumerate(ordered)}

    def of(name: str) -> Truth:
        if name not in known:
            gate = tree.gates[name]
            known[name] = _gate(gate, [of(each) for each in gate.inputs], len(states))
        return known[name]

    return of(tree.top)


def _gate(gate: Gate, inputs: list[Truth], states: int) -> Truth:
    trues = np.zeros(states, dtype=np.int64)
    for each in inputs:
        trues += each
    match gate.kind:
        case "and":
            return trues == len(inputs)
        case "nand":
            return trues < len(inputs)
        case "or":
            return trues > 0
        case "nor" | "not":
            return trues == 0
        case "xor":
            return trues % 2 == 1
        case "iff":
            return inputs[0] == inputs[1]
        case "imply":
            return ~inputs[0] | inputs[1]
        case "atleast":
            return trues >= gate.least
        case "cardinality":
            return (trues >= gate.least) & (trues <= gate.most)
        case "constant":
            return np.full(states, bool(gate.least))


@dataclass(frozen=True)
class Brute:
    names: list[str]
    true: Truth

    @staticmethod
    def of(tree: FaultTree) -> Brute:
        names = sorted(tree.events)
        return Brute(names, truth(tree, names))

    def probability(self, events: Mapping[str, float]) -> float:
        return float(np.sum(self._weights([(1.0 - events[name], events[name]) for name in self.names])[self.true]))

    def birnbaum(self, events: Mapping[str, float]) -> dict[str, float]:
        """Sums over the states in which the event is critical, which avoids cancellation for a coherent tree."""
        probabilities = [(1.0 - events[name], events[name]) for name in self.names]
        found: dict[str, float] = {}
        for bit, name in enumerate(self.names):
            halves = self.true.reshape(-1, 2, 1 << bit)
            others = self._weights([*probabilities[:bit], (1.0, 0.0), *probabilities[bit + 1 :]]).reshape(
                -1, 2, 1 << bit
            )
            change = halves[:, 1].astype(np.int8) - halves[:, 0].astype(np.int8)
            found[name] = float(np.sum(change * others[:, 0]))
        return found

    def minimal(self) -> set[tuple[str, ...]]:
        """The minimal sets of events that make the top true when all other events are false."""
        above = self.true.copy()  # the state or one of its subsets is a cut set
        proper = np.zeros_like(above)
        for bit in range(len(self.names)):
            halves = above.reshape(-1, 2, 1 << bit)
            halves[:, 1] |= halves[:, 0]
        for bit in range(len(self.names)):
            proper.reshape(-1, 2, 1 << bit)[:, 1] |= above.reshape(-1, 2, 1 << bit)[:, 0]
        return {
            tuple(name for bit, name in enumerate(self.names) if int(state) >> bit & 1)
            for state in np.flatnonzero(self.true & ~proper)
        }

    def _weights(self, probabilities: list[tuple[float, float]]) -> npt.NDArray[np.float64]:
        weights = np.ones(1)
        for no, yes in probabilities:
            weights = np.concatenate((weights * no, weights * yes))
        return weights
