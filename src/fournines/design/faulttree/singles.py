"""Single points of failure of a coherent fault tree, computed gate by gate. This needs no BDD, which may be large, and
the result for a gate is valid in every tree that contains the gate."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, MutableMapping
from itertools import chain

from fournines.design.faulttree.tree import FaultTree, Gate

SinglesCache = MutableMapping[str, Collection[str]]
"""Gate -> the distinct events that each make it true alone. Tuples save memory: there are many, and they are short."""


def singles(tree: FaultTree, known: SinglesCache | None = None) -> Collection[str]:
    """The events that form minimal cut sets of order 1, each once.

    `known` is a cache that is read and extended; share it only between trees whose gates of the same name are equal.
    Raises ValueError for a gate that is always true or non-coherent (`not`, `xor`).
    """
    found: SinglesCache = {} if known is None else known
    if tree.top not in tree.gates:
        return (tree.top,)
    path = [tree.top]
    while path:
        name = path[-1]
        gate = tree.gates[name]
        waiting = [each for each in gate.inputs if each in tree.gates and each not in found]
        if waiting and name not in found:
            path += waiting
        else:
            path.pop()
            if name not in found:
                found[name] = _gate_singles(name, gate, found)
    return found[tree.top]


def _gate_singles(name: str, gate: Gate, known: Mapping[str, Collection[str]]) -> Collection[str]:
    below = [known.get(each, (each,)) for each in gate.inputs]
    match gate.kind:
        case "or":
            return tuple(dict.fromkeys(chain.from_iterable(below)))
        case "and":
            return tuple(set(below[0]).intersection(*below[1:]))
        case "atleast" if gate.least:
            times = Counter(chain.from_iterable(below))
            return tuple(event for event, count in times.items() if count >= gate.least)
        case "constant" if not gate.least:
            return ()
        case _:
            raise ValueError(f"gate {name}: {gate.kind} of {len(gate.inputs)} inputs is non-coherent or always true")
