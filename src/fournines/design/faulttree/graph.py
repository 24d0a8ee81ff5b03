"""Validation and topological sorting of a fault tree's gates.

All traversals are iterative, so that a chain of 20,000 gates does not overflow the stack.
"""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.faulttree.tree import FaultTree, Gate, Kind

ARITY: dict[Kind, tuple[int, int | None]] = {
    "and": (1, None),
    "or": (1, None),
    "nand": (1, None),
    "nor": (1, None),
    "xor": (1, None),
    "not": (1, 1),
    "iff": (2, 2),
    "imply": (2, 2),
    "atleast": (0, None),
    "cardinality": (0, None),
    "constant": (0, 0),
}
"""The minimum and maximum number of inputs of each gate kind. An n-ary `xor` is true when an odd number is true."""


def check(tree: FaultTree) -> None:
    """Raise ValueError for the first structural error in `tree`, including gates that are not below the top."""
    both = tree.gates.keys() & tree.events.keys()
    if both:
        raise ValueError(f"both a gate and an event: {min(both)}")
    if tree.top not in tree.gates and tree.top not in tree.events:
        raise ValueError(f"the top event {tree.top} is undefined")
    for name, gate in tree.gates.items():
        _check_gate(name, gate)
        for each in gate.inputs:
            if each not in tree.events and each not in tree.gates:
                raise ValueError(f"gate {name}: input {each} is undefined")
    _children_first(tree, tree.gates)


def children_first(tree: FaultTree) -> list[str]:
    """The gates reachable from the top in post-order: each after its inputs, leftmost first.

    Raises ValueError for a cycle.
    """
    return _children_first(tree, (tree.top,))


def _check_gate(name: str, gate: Gate) -> None:
    fewest, most = ARITY[gate.kind]
    count = len(gate.inputs)
    if count < fewest or (most is not None and count > most):
        raise ValueError(f"gate {name}: {gate.kind} cannot have {count} inputs")
    if gate.kind == "constant" and gate.least not in (0, 1):
        raise ValueError(f"gate {name}: a constant is 0 or 1, not {gate.least}")
    if gate.kind == "atleast" and not 0 <= gate.least <= count:
        raise ValueError(f"gate {name}: at least {gate.least} of {count} inputs")
    if gate.kind == "cardinality" and not 0 <= gate.least <= gate.most <= count:
        raise ValueError(f"gate {name}: {gate.least} to {gate.most} of {count} inputs")


def _children_first(tree: FaultTree, starts: Iterable[str]) -> list[str]:
    gates = tree.gates
    ready: dict[str, bool] = {}  # False while the gate is on the path from the start
    done: list[str] = []
    for start in starts:
        path = [start]
        while path:
            name = path[-1]
            if name not in gates or ready.get(name):
                path.pop()
            elif name in ready:
                ready[name] = True
                done.append(name)
                path.pop()
            else:
                ready[name] = False
                for each in reversed(gates[name].inputs):
                    if each in gates:
                        if ready.get(each) is False:
                            raise ValueError(f"gate {each} is part of a cycle")
                        if each not in ready:
                            path.append(each)
    return done
