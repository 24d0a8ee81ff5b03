"""Modularisation: finds subtrees that share no events with the rest of the tree and can be analysed separately.

A module acts as a single event in its parent; its probability, derivatives and cut sets are substituted afterwards. The
cost grows with the largest module, not with the tree. Modules are found in linear time from depth-first timestamps:
Y. Dutuit and A. Rauzy, "A linear-time algorithm to find modules of fault trees", IEEE Trans. Reliability 45 (1996).
"""

from __future__ import annotations

from collections import Counter

from fournines.design.faulttree.graph import children_first
from fournines.design.faulttree.tree import FaultTree, Gate, Kind

_OPERATOR: dict[Kind, Kind] = {"and": "and", "nand": "and", "or": "or", "nor": "or"}
"""Gate kind -> the associative operator that combines its inputs."""


def split(tree: FaultTree) -> list[FaultTree]:
    """The modules of a validated tree, the top module last. A submodule appears in its parent as a pseudo-event with
    probability 0, named after the submodule's top gate.

    A tree without gates is a single module.
    """
    if tree.top not in tree.gates:
        return [FaultTree(tree.top, {}, {tree.top: tree.events[tree.top]})]
    tree = _coalesce(tree)
    found = modules(tree)
    tree, grouped = _group_unshared(tree, found)
    found |= grouped
    parts: list[FaultTree] = []
    for top in (name for name in children_first(tree) if name in found):
        gates: dict[str, Gate] = {}
        events: dict[str, float] = {}
        todo = [top]
        while todo:
            name = todo.pop()
            if name in gates:
                continue
            gates[name] = tree.gates[name]
            for each in tree.gates[name].inputs:
                if each in tree.gates and each not in found:
                    todo.append(each)
                else:
                    events[each] = tree.events.get(each, 0.0)
        parts.append(FaultTree(top, gates, events))
    return parts


def modules(tree: FaultTree) -> set[str]:
    """The gates whose descendants are reachable only through them. The top gate is always one."""
    gates = tree.gates
    first: dict[str, int] = {}
    left: dict[str, int] = {}  # when the traversal finished a gate's inputs
    last: dict[str, int] = {}
    path = [(tree.top, False)]
    clock = 0
    while path:
        clock += 1
        name, leaving = path.pop()
        if leaving:
            left[name] = clock
            continue
        last[name] = clock
        if name not in first:
            first[name] = clock
            if name in gates:
                path.append((name, True))
                path += [(each, False) for each in reversed(gates[name].inputs)]
    lowest: dict[str, int] = {}
    highest: dict[str, int] = {}
    found: set[str] = set()
    for name in children_first(tree):
        low, high = clock, 0
        for each in gates[name].inputs:
            low = min(low, first[each], lowest.get(each, clock))
            high = max(high, last[each], highest.get(each, 0))
        lowest[name], highest[name] = low, high
        if first[name] < low and high < left[name]:
            found.add(name)
    return found


def _coalesce(tree: FaultTree) -> FaultTree:
    """Merge each unshared `and` into a parent `and`, and likewise `or`. This exposes more modules."""
    names = children_first(tree)
    uses = Counter(each for name in names for each in tree.gates[name].inputs)
    gates: dict[str, Gate] = {}
    merged: set[str] = set()
    for name in reversed(names):
        gate = tree.gates[name]
        kind = _OPERATOR.get(gate.kind)
        if kind is None:
            gates[name] = gate
        elif name not in merged:
            inputs: dict[str, None] = {}
            todo = list(reversed(gate.inputs))
            while todo:
                each = todo.pop()
                below = tree.gates.get(each)
                if below is not None and below.kind == kind and uses[each] == 1:
                    merged.add(each)
                    todo += reversed(below.inputs)
                else:
                    inputs[each] = None
            gates[name] = Gate(gate.kind, tuple(inputs))
    return FaultTree(tree.top, gates, tree.events)


def _group_unshared(tree: FaultTree, found: set[str]) -> tuple[FaultTree, set[str]]:
    """Move the unshared inputs of each `and` or `or` under a new gate. Returns the tree and the new gates (modules)."""
    uses = Counter(each for gate in tree.gates.values() for each in gate.inputs)
    gates = dict(tree.gates)
    grouped: set[str] = set()
    for name, gate in tree.gates.items():
        kind = _OPERATOR.get(gate.kind)
        if kind is None:
            continue
        own = tuple(each for each in gate.inputs if uses[each] == 1 and (each in found or each not in tree.gates))
        if 1 < len(own) < len(gate.inputs):
            # Cannot clash: a name from an XML or YAML file never contains NUL.
            group = f"{name}\0own"
            shared = tuple(each for each in gate.inputs if each not in set(own))
            gates[group] = Gate(kind, own)
            gates[name] = Gate(gate.kind, (group, *shared))
            grouped.add(group)
    return FaultTree(tree.top, gates, tree.events), grouped
