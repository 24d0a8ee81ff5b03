"""Single points of failure in small examples. `test_against_brute_force.py` covers random trees."""

from __future__ import annotations

import pytest
from trees import chain, k_of_n

from fournines.design.faulttree.singles import SinglesCache, singles
from fournines.design.faulttree.tree import FaultTree, Gate, Kind

PAIR = {"top": Gate("or", ("a", "both")), "both": Gate("and", ("b", "c", "either")), "either": Gate("or", ("b", "d"))}
EVENTS = dict.fromkeys("abcd", 0.1)


def test_small_example() -> None:
    assert [*singles(FaultTree("top", PAIR, EVENTS))] == ["a"]
    assert [*singles(FaultTree("a", {}, EVENTS))] == ["a"]
    assert sorted(singles(k_of_n(1, 3))) == ["e0", "e1", "e2"]
    assert not singles(k_of_n(2, 3))
    assert not singles(FaultTree("never", {"never": Gate("constant")}, {}))


def test_repeated_input_counts_twice() -> None:
    assert [*singles(FaultTree("top", {"top": Gate("atleast", ("a", "a", "b"), 2)}, EVENTS))] == ["a"]


def test_deep_chain() -> None:
    assert [*singles(chain(20_001))] == ["e20000"]


def test_cached_gates_are_not_recomputed() -> None:
    known: SinglesCache = {}
    singles(FaultTree("both", PAIR, EVENTS), known)
    assert {*known} == {"both", "either"}
    known["both"] = ("cached",)
    assert sorted(singles(FaultTree("top", PAIR, EVENTS), known)) == ["a", "cached"]


@pytest.mark.parametrize(
    ("kind", "inputs", "least"), [("not", "a", 0), ("xor", "ab", 0), ("constant", "", 1), ("atleast", "ab", 0)]
)
def test_non_coherent_tree_is_rejected(kind: Kind, inputs: str, least: int) -> None:
    gates = {"top": Gate("or", ("odd", "a")), "odd": Gate(kind, tuple(inputs), least)}
    with pytest.raises(ValueError, match="gate odd"):
        singles(FaultTree("top", gates, EVENTS))
