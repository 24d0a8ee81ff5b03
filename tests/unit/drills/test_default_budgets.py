"""The default timers keep the default budgets, by the bounds that drills are judged by."""

from dataclasses import replace

import pytest

from fournines.cli.clouds import load, load_located
from fournines.clients.probes import catalogue as probes
from fournines.design.checks import Design
from fournines.design.checks.timing import TimingCheck
from fournines.drills.bounds import bound
from fournines.drills.faults import named
from fournines.drills.forecast import forecast
from fournines.model.budgets import budget, in_force
from fournines.model.evacuation import guests_per_host
from fournines.model.public_path import crosses_switch

LOST = [
    ("B", {"balancer"}),
    ("B", {"hung"}),
    ("C", {"writer", "member"}),
    ("C", {"writer", "member", "hung"}),
    ("D", {"vip", "writer", "member", "broker"}),
    ("D", {"route", "writer", "member", "broker"}),
    ("D", {"cell"}),
    ("E", {"broker"}),
    ("F", {"osds", "copies"}),
    ("G", {"router"}),
    ("H", {"guests"}),
    ("H", {"qemu"}),
    ("O", {"osd"}),
    ("S", {"switch", "router"}),
]
WITH_OVN = [("C", {"ovsdb"}), ("D", {"ovsdb"}), ("G", {"gateway"}), ("S", {"switch", "gateway"})]


def overruns(cloud, faults):
    return [
        (letter, lost, probe.name)
        for letter, lost in faults
        for probe in probes().values()
        if bound(cloud.timers, lost, probe, 0, guests_per_host(cloud)) > budget(letter, probe.columns, in_force(cloud))
    ]


@pytest.mark.parametrize(("name", "more"), [("lab", []), ("metal-example", []), ("ovn", WITH_OVN)])
def test_no_bound_exceeds_its_budget(name, more):
    cloud = load(name)
    assert overruns(cloud, LOST + more) == []
    assert [*TimingCheck().check(Design(cloud))] == []


def test_a_public_vip_on_the_switch_may_move():
    cloud = load("medium")
    cloud = replace(cloud, public_vips=(replace(cloud.public_vips[0], network="external"),))
    assert crosses_switch(cloud)
    assert overruns(cloud, [("S", {"switch", "balancer"})]) == []


def test_a_lab_keeps_its_short_budgets_and_the_file_wins():
    assert in_force(load("lab")) == {}
    cloud, _ = load_located("metal-example", ["budgets.osd-loss={s3: 4}"])
    assert [budget("O", [column], in_force(cloud)) for column in ("s3", "volume-io")] == [4, 10]


def test_a_drill_expects_the_last_guest_of_a_host():
    cloud = load("metal-example")
    fault = named("compute-power-loss")
    (expected,) = forecast(cloud, fault, ("cmp01",), frozenset({"guests"}), [probes()["guest-http"]], []).probes
    assert (expected.bound_s, expected.budget_s) == (87 + 19 * 11, 300)
