"""The prediction of a large Ceph follows its placement and its recovery."""

from __future__ import annotations

import random
from collections.abc import Mapping
from dataclasses import replace
from itertools import combinations
from pathlib import Path

import large_cloud
import pytest

from fournines.cli.clouds import load_located
from fournines.design.predict import placement_groups
from fournines.design.predict.placement_groups import Layout
from fournines.design.predict.prediction import Prediction, predict
from fournines.design.predict.rates import Rate, defaults


def only_hardware(repair_hours: float, recovery_hours: float, per_year: float = 1) -> Mapping[str, Rate]:
    rates = {kind: replace(rate, counted=False) for kind, rate in defaults().items()}
    rates["hardware"] = replace(defaults()["hardware"], beta=0, repair_hours=repair_hours, per_year=per_year)
    rates["disk"] = replace(rates["disk"], repair_hours=recovery_hours)
    return rates


@pytest.mark.parametrize(
    ("hosts", "size", "blocking", "repair", "recovery"), [(400, 3, 2, 2, 99), (100, 3, 2, 72, 6), (60, 5, 3, 24, 99)]
)
def test_against_a_simulation(hosts: int, size: int, blocking: int, repair: float, recovery: float) -> None:
    """Random PGs in 20 racks; a failed host's replicas are missing until its repair or their recovery."""
    draw, racks = random.Random(1), 20
    pgs = (
        sorted(rack + racks * draw.randrange(hosts // racks) for rack in draw.sample(range(racks), size))
        for _ in range(hosts * 100 // size)
    )
    fatal = {some for pg in pgs for some in combinations(pg, blocking)}
    now = blocked = 0.0
    down: dict[int, float] = {}
    for _ in range(100_000):
        step = draw.expovariate(hosts / 8760)
        ends = [min(down[host] for host in some) for some in combinations(sorted(down), blocking) if some in fatal]
        blocked += min(step, max(ends, default=now) - now)
        now += step
        down = {host: end for host, end in down.items() if end > now}
        down.setdefault(draw.randrange(hosts), now + min(draw.expovariate(1 / repair), 1 / 6 + recovery))
    predicted = Layout(hosts, hosts, racks, size, blocking, True).blocked(only_hardware(repair, recovery))
    assert 0.9 < predicted / (blocked / now) < 1.25


@pytest.mark.parametrize("per_year", [0, 1e-9, 1, 1e6])
@pytest.mark.parametrize(
    "layout", [Layout(16, 16, 16, 3, 2, True), Layout(5000, 60000, 5000, 6, 4, False), Layout(900, 900, 3, 3, 2, True)]
)
def test_the_condition_is_a_probability(layout: Layout, per_year: float) -> None:
    assert all(0 <= layout.condition(only_hardware(hours, hours, per_year)) <= 1 for hours in (0, 1, 1e5))


def test_only_overlaps_of_independent_failures_are_discounted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (file := tmp_path / "large.yaml").write_text(large_cloud.text(200))
    cloud, _ = load_located(str(file), ["rates.hardware.repair_hours=72", "rates.hardware.beta=0.001"])

    def volumes() -> Prediction:
        return next(each for each in predict(cloud) if each.name == "volume-io")

    refined = volumes()
    monkeypatch.setattr(placement_groups, "LARGE", 1000)
    coarse = volumes()
    assert refined.downtime_s < coarse.downtime_s / 5
    assert refined.analysis.structure.spofs == coarse.analysis.structure.spofs
    assert sum(cause.yearly_s for cause in refined.causes) == pytest.approx(refined.downtime_s)
