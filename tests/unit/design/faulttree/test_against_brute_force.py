"""BDDs and cut sets of random trees, compared with exhaustive enumeration."""

from __future__ import annotations

import math
from random import Random

import pytest
from brute import Brute
from trees import random_tree

from fournines.design.faulttree.bdd import Bdd
from fournines.design.faulttree.cut_sets import CutSets, minimal
from fournines.design.faulttree.singles import singles
from fournines.design.faulttree.tree import FaultTree

COHERENT, NON_COHERENT, BATCHES = 1_000, 500, 10


def trees(batch: int, count: int, *, coherent: bool) -> list[FaultTree]:
    """Mostly small trees, since each additional event doubles the number of states."""
    random = Random(f"{batch} {coherent}")
    sizes = [random.choice((2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)) for _ in range(count // BATCHES)]
    sizes[:2] = (18, 15)
    return [random_tree(random, size, coherent=coherent) for size in sizes]


def same_probability(bdd: Bdd, brute: Brute) -> None:
    assert bdd.probability() == pytest.approx(brute.probability(bdd.tree.events), rel=1e-12, abs=0.0)


def same_birnbaum(bdd: Bdd, brute: Brute) -> None:
    expected = brute.birnbaum(bdd.tree.events)
    # Birnbaum importance is a difference of probabilities, so its error is relative to them.
    size = bdd.probability()
    for name, found in bdd.birnbaum().items():
        probability = bdd.tree.events[name]
        given_event = size + (1.0 - probability) * abs(expected[name])
        assert found == pytest.approx(expected[name], rel=1e-12, abs=1e-15 * given_event), name


def same_cut_sets(found: CutSets, expected: set[tuple[str, ...]]) -> None:
    events = found.tree.events
    listed = list(found)
    assert len(listed) == len(expected) == found.count
    assert set(listed) == expected
    orders = [len(each) for each in expected]
    assert found.by_order == {order: orders.count(order) for order in set(orders)}
    assert found.singles() == sorted(each[0] for each in expected if len(each) == 1)
    assert found.containing() == {name: sum(name in each for each in expected) for name in events}
    probabilities = sorted((math.prod(events[name] for name in each) for each in expected), reverse=True)
    assert found.rare_event() == pytest.approx(math.fsum(probabilities), rel=1e-12, abs=0.0)
    likeliest = found.likeliest(5)
    assert [each.probability for each in likeliest] == pytest.approx(probabilities[:5], rel=1e-12, abs=0.0)
    assert {each.events for each in likeliest} <= expected


@pytest.mark.parametrize("batch", range(BATCHES))
def test_coherent_trees(batch: int) -> None:
    random = Random(batch)
    for tree in trees(batch, COHERENT, coherent=True):
        brute = Brute.of(tree)
        cut_sets = brute.minimal()
        bdd = Bdd.of(tree)
        same_probability(bdd, brute)
        same_birnbaum(bdd, brute)
        same_cut_sets(minimal(bdd), cut_sets)
        assert {(each,) for each in singles(tree)} == {each for each in cut_sets if len(each) == 1}
        limit = random.randint(0, 4)
        same_cut_sets(minimal(bdd, limit), {each for each in cut_sets if len(each) <= limit})
        shuffled = random.sample(sorted(tree.events), len(tree.events))
        monolithic = Bdd.of(tree, shuffled)
        same_probability(monolithic, brute)
        same_birnbaum(monolithic, brute)
        same_cut_sets(minimal(monolithic), cut_sets)


@pytest.mark.parametrize("batch", range(BATCHES))
def test_non_coherent_trees(batch: int) -> None:
    random = Random(batch)
    for tree in trees(batch, NON_COHERENT, coherent=False):
        brute = Brute.of(tree)
        cut_sets = brute.minimal()
        for bdd in (Bdd.of(tree), Bdd.of(tree, random.sample(sorted(tree.events), len(tree.events)))):
            same_probability(bdd, brute)
            same_birnbaum(bdd, brute)
            same_cut_sets(minimal(bdd), cut_sets)
        limit = random.randint(0, 4)
        same_cut_sets(minimal(Bdd.of(tree), limit), {each for each in cut_sets if len(each) <= limit})
        state = random.randrange(len(brute.true))
        events = {name for place, name in enumerate(brute.names) if state >> place & 1}
        assert Bdd.of(tree).evaluate(events) == brute.true[state]
