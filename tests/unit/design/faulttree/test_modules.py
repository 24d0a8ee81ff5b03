"""Detection of independent modules."""

from __future__ import annotations

from trees import chain

from fournines.design.faulttree.modules import modules, split
from fournines.design.faulttree.tree import FaultTree, Gate

GATES = {
    "top": Gate("and", ("left", "right")),
    "left": Gate("or", ("a", "b", "shared")),
    "right": Gate("or", ("c", "shared", "alone")),
    "alone": Gate("atleast", ("d", "e", "inner"), 2),
    "inner": Gate("xor", ("d", "f")),
}
TREE = FaultTree("top", GATES, dict.fromkeys("abcdef", 0.1) | {"shared": 0.2})


def test_a_module_shares_nothing_with_the_rest() -> None:
    assert modules(TREE) == {"top", "alone"}


def test_unshared_inputs_are_grouped_into_a_module() -> None:
    parts = split(TREE)
    assert {part.top: set(part.events) for part in parts} == {
        "left\0own": {"a", "b"},
        "alone": {"d", "e", "f"},
        "right\0own": {"c", "alone"},
        "top": {"left\0own", "right\0own", "shared"},
    }
    order = [part.top for part in parts]
    assert order[-1] == "top"
    assert order.index("alone") < order.index("right\0own")


def test_shared_gate_can_be_a_module() -> None:
    gates = {
        "top": Gate("and", ("x", "y")),
        "x": Gate("or", ("m", "a")),
        "y": Gate("or", ("m", "b")),
        "m": Gate("and", ("c", "d")),
    }
    assert modules(FaultTree("top", gates, dict.fromkeys("abcd", 0.1))) == {"top", "m"}


def test_unshared_gates_of_the_same_kind_are_coalesced() -> None:
    gates = {
        "top": Gate("and", ("p", "q")),
        "p": Gate("nor", ("x", "y", "z")),
        "q": Gate("or", ("y", "e")),
        "x": Gate("or", ("a", "y")),
        "y": Gate("or", ("b", "c")),
        "z": Gate("nor", ("d", "d")),
    }
    top = split(FaultTree("top", gates, dict.fromkeys("abcde", 0.1)))[-1]
    # x is merged into p; y is shared; z is a `nor` and cannot be merged; a and z are inputs of p only.
    assert top.gates["p"] == Gate("nor", ("p\0own", "y"))


def test_long_chains() -> None:
    assert len(split(chain(20_000))) == 20_000
