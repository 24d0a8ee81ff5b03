"""Large clouds: their BDDs stay small, or the prediction fails with a clear error."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise, permutations
from pathlib import Path
from random import Random
from types import SimpleNamespace

import large_cloud
import pytest
from designs import changed

from fournines.design.checks import Design, run
from fournines.design.faulttree.bdd import Bdd
from fournines.design.faulttree.cut_sets import minimal
from fournines.design.faulttree.nodes import TooManyNodesError
from fournines.design.faulttree.tree import FaultTree, Gate
from fournines.design.predict.prediction import predict
from fournines.design.predict.structure import Structure, Structures
from fournines.design.predict.visible import offered
from fournines.errors import NinesError
from fournines.model import Cloud

HOSTS = 300


@pytest.fixture(scope="module")
def large(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return changed(tmp_path_factory.mktemp("large") / "cloud.yaml", large_cloud.text(HOSTS))


def structures(cloud: Cloud) -> dict[str, Structure]:
    made = Structures(cloud)
    return {visible.name: made.of(visible) for visible in offered(cloud)}


def test_bdds_grow_linearly_with_hosts(large: Cloud, tmp_path: Path) -> None:
    double = changed(tmp_path / "cloud.yaml", large_cloud.text(2 * HOSTS))
    assert (len(large.hosts), len(double.hosts)) == (HOSTS, 2 * HOSTS)
    small, twice = structures(large), structures(double)
    assert small.keys() == twice.keys() >= {"token", "create-guest", "attach-volume", "guest", "s3"}
    for name, each in small.items():
        assert each.bdd.size < 20 * len(each.parts) + 1000, name
        assert twice[name].bdd.size < 3 * each.bdd.size + 1000, name


def test_every_service_is_predicted(large: Cloud) -> None:
    for found in predict(large, years=100):
        output = found.as_json()
        assert 0.99 < output["availability"] < 1, found.name
        assert len(output["cut_sets"]) == 20
        assert [*found.analysis.structure.spofs] == minimal(found.analysis.structure.bdd, 1).singles()


def test_a_bad_order_makes_the_same_tree_explode(large: Cloud) -> None:
    found = structures(large)["attach-volume"]
    assert found.bdd.size < 20_000
    shuffled = [*found.parts]
    Random(1).shuffle(shuffled)
    with pytest.raises(TooManyNodesError):
        Bdd.of(found.tree, shuffled, most=200_000)


def test_an_order_that_is_only_a_hint_does_no_harm(large: Cloud) -> None:
    found = structures(large)["volume-io"]
    shuffled = sorted(found.parts, key=lambda name: (len(name) % 7, name))
    chances = dict.fromkeys(found.parts, 1e-3)
    badly = Bdd.of(found.tree, hint=shuffled, most=400_000)
    assert badly.probability(chances) == pytest.approx(found.bdd.probability(chances), rel=1e-9)
    unknown = Bdd.of(found.tree, hint=["no such event"], most=400_000)
    assert unknown.probability(chances) == pytest.approx(found.bdd.probability(chances), rel=1e-9)


def test_a_hint_is_tried_first() -> None:
    tree = FaultTree("top", {"top": Gate("atleast", ("a", "b", "c"), 2)}, dict.fromkeys("abc", 0.1))
    for hint in permutations("abc"):
        assert tuple(Bdd.of(tree, hint=hint).order) == hint


def test_too_many_voters_fail_without_building_a_bdd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    many = changed(tmp_path / "cloud.yaml", large_cloud.text(160, controllers=12))

    def tried(tree: FaultTree, *, hint: Sequence[str]) -> Bdd:
        pytest.fail(f"a diagram of {tree.top} was tried")

    monkeypatch.setattr(Bdd, "of", staticmethod(tried))
    with pytest.raises(NinesError, match="12 hosts") as caught:
        [found.availability for found in predict(many)]
    assert caught.value.code == "PREDICT-QUORUM-TOO-LARGE"
    assert all(value in caught.value.remedy for value in ("control", "seven", "QUORUM-MANY"))
    assert "QUORUM-MANY" in {found.code for found in run(Design(many))}, "checks need no BDD"


def test_a_bdd_that_exceeds_the_node_limit_is_reported(large: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    def bounded(tree: FaultTree, *, hint: Sequence[str]) -> Bdd:
        return Bdd.of(tree, most=500, hint=hint)

    monkeypatch.setattr("fournines.design.predict.structure.Bdd", SimpleNamespace(of=bounded))
    with pytest.raises(NinesError, match=" 3 hosts") as caught:
        [found.availability for found in predict(large)]
    assert caught.value.code == "PREDICT-QUORUM-TOO-LARGE"


def test_two_more_voters_grow_the_bdd_at_most_fivefold(tmp_path: Path) -> None:
    sizes: list[int] = []
    for controllers in (3, 5, 7, 9):
        cloud = changed(tmp_path / "cloud.yaml", large_cloud.text(160, controllers=controllers))
        sizes.append(structures(cloud)["api-write"].bdd.size)
    assert all(more < 5 * fewer for fewer, more in pairwise(sizes)), sizes
    assert sizes[-1] < 100_000
