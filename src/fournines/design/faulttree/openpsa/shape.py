"""Normalises gates for other tools. SCRAM 0.16 rejects degenerate gates, such as an `and` with one input."""

from __future__ import annotations

from fournines.design.faulttree.tree import Gate


def portable_form(gate: Gate) -> Gate:
    """An equivalent gate with the same inputs, in the form that most tools accept. A one-input `or` is a pass-through.

    Gates without such a form are unchanged: an `xor` with three or more inputs, and `atleast` 0 with inputs.
    """
    inputs, count = gate.inputs, len(gate.inputs)
    match gate.kind:
        case "atleast" | "cardinality" if not inputs:
            return Gate("constant", (), 1)
        case "and" | "xor" if count == 1:
            return Gate("or", inputs)
        case "nand" | "nor" if count == 1:
            return Gate("not", inputs)
        case "atleast" if gate.least == 1:
            return Gate("or", inputs)
        case "atleast" if gate.least == count > 1:
            return Gate("and", inputs)
        case "atleast":
            return Gate("atleast", inputs, gate.least)
        case "cardinality":
            return gate
        case "constant":
            return Gate("constant", (), gate.least)
        case _:
            return Gate(gate.kind, inputs)
