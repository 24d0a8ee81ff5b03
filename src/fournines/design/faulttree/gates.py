"""Compiles a fault tree without modules into BDD nodes, gate by gate."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fournines.design.faulttree.graph import children_first
from fournines.design.faulttree.nodes import FALSE, TRUE, Nodes
from fournines.design.faulttree.tree import FaultTree, Gate


def root(tree: FaultTree, leaves: Mapping[str, int], nodes: Nodes) -> int:
    """The BDD node of the top event. `leaves` maps each basic event to its node."""
    compiled = dict(leaves)
    for name in children_first(tree):
        gate = tree.gates[name]
        compiled[name] = _gate_node(gate, [compiled[each] for each in gate.inputs], nodes)
    return compiled[tree.top]


def _gate_node(gate: Gate, inputs: Sequence[int], nodes: Nodes) -> int:
    ite = nodes.ite
    # Deepest first, so that the partial result can usually be attached below the next input unchanged.
    deepest_first = sorted(inputs, key=lambda node: nodes.level[node], reverse=True)
    match gate.kind:
        case "and":
            found = TRUE
            for each in deepest_first:
                found = ite(each, found, FALSE)
        case "nand":
            found = FALSE
            for each in deepest_first:
                found = ite(each, found, TRUE)
        case "or":
            found = FALSE
            for each in deepest_first:
                found = ite(each, TRUE, found)
        case "nor":
            found = TRUE
            for each in deepest_first:
                found = ite(each, FALSE, found)
        case "xor":
            found, complement = FALSE, TRUE
            for each in deepest_first:
                found, complement = ite(each, complement, found), ite(each, found, complement)
        case "not":
            found = ite(inputs[0], FALSE, TRUE)
        case "iff":
            found = ite(inputs[0], inputs[1], ite(inputs[1], FALSE, TRUE))
        case "imply":
            found = ite(inputs[0], inputs[1], TRUE)
        case "constant":
            found = TRUE if gate.least else FALSE
        case "atleast":
            found = _cardinality(deepest_first, gate.least, len(inputs), nodes)
        case "cardinality":
            found = _cardinality(deepest_first, gate.least, gate.most, nodes)
    return found


def _cardinality(inputs: Sequence[int], least: int, most: int, nodes: Nodes) -> int:
    """The BDD for "between `least` and `most` inputs are true". `atleast` takes about least * (inputs - least) steps.

    `rest[c]` is the result given that `c` of the inputs not yet processed are true. For `atleast`, counts saturate at
    `least`.
    """
    total = len(inputs)
    cap = least - 1 if most == total else most
    rest = [FALSE] * least + [TRUE] * (cap + 1 - least)
    rest.append(TRUE if most == total else FALSE)
    for counted, each in enumerate(inputs, start=1):
        for trues in range(max(0, least - counted), min(cap, total - counted) + 1):
            rest[trues] = nodes.ite(each, rest[trues + 1], rest[trues])
    return rest[0]
