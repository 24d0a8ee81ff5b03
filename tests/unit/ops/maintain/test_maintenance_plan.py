"""Which hosts may enter maintenance, and which are in it, according to an inspection."""

from __future__ import annotations

import itertools
import re

import pytest
from maintenance_views import GONE, cloud, healthy, with_unhealthy
from pair_support import tie_breaker_file

from fournines.cli.clouds import load
from fournines.model import Cloud
from fournines.ops.maintain import REASON, duties, in_maintenance, unknown
from fournines.ops.maintain.api import servers
from fournines.ops.maintain.plan import majorities, refusal


@pytest.fixture(scope="module")
def small(tmp_path_factory: pytest.TempPathFactory) -> Cloud:
    return cloud(tmp_path_factory.mktemp("cloud"))


def test_duties_come_in_the_order_that_they_declare(small: Cloud) -> None:
    order = ["network", "pacemaker-jobs", "storage", "control", "jobs", "api"]
    assert [duty.name for duty in duties(small, "n1")] == order
    assert [duty.name for duty in duties(small, "g1")] == ["compute"]


def test_servers_of_apis_are_those_of_the_host(small: Cloud) -> None:
    own = servers(small, "n2")
    assert own["10.72.0.12:5000"] == "keystone"
    assert {"glance", "nova", "neutron", "radosgw"} <= set(own.values())
    assert all(server.startswith("10.72.0.12:") for server in own)
    assert servers(small, "g1") == {}


def test_maintenance_is_read_from_the_marks(small: Cloud) -> None:
    assert in_maintenance(small, healthy(small)) == {}
    views = healthy(
        small,
        disabled={"g2": REASON, "g1": "broken fan"},
        described={"n1": f"{REASON}: disk", "n2": "by the door"},
        standby=["n1"],
        noout=["n1", "a-rack"],
    )
    assert in_maintenance(small, views) == {"n1": ("control", "network", "storage"), "g2": ("compute",)}


def test_marks_that_no_host_reports_are_unknown(small: Cloud) -> None:
    views = healthy(small)
    assert unknown(small, views) == []
    assert unknown(small, {**views, "n1": GONE, "n2": GONE}) == []
    assert unknown(small, healthy(small, noout=None, standby=None)) == ["control", "storage"]
    assert unknown(small, {**views, "n1": GONE, "n2": GONE, "n3": GONE}) == ["compute", "control", "network", "storage"]


def test_any_host_of_a_healthy_cloud_can_be_drained(small: Cloud) -> None:
    for host in small.hosts:
        assert refusal(small, healthy(small), {}, host.name) is None


def test_one_host_at_a_time(small: Cloud) -> None:
    why = refusal(small, healthy(small), {"g2": ("compute",)}, "g1")
    assert why is not None
    assert (why.code, why.remedy) == ("MAINTAIN-IN-PROGRESS", "nines maintain g2 --done")
    assert "g2" in why.message
    assert refusal(small, healthy(small), {"g1": ("compute",)}, "g1") is None, "a drain can resume"


def test_the_peers_must_be_healthy(small: Cloud) -> None:
    why = refusal(small, with_unhealthy(healthy(small), "n2", "keystone"), {}, "n1")
    assert why is not None
    assert why.code == "MAINTAIN-CLOUD-UNHEALTHY"
    assert "keystone on n2: broken" in why.message
    assert "nines status" in why.remedy
    assert "cloud file" not in why.remedy
    why = refusal(small, {**healthy(small), "n3": GONE}, {}, "n1")
    assert why is not None
    assert why.code == "MAINTAIN-CLOUD-UNHEALTHY"
    assert "n3 is unreachable: is off" in why.message
    assert "cloud file" not in why.remedy, "n3 holds replicas and votes"


@pytest.mark.parametrize("example", ["lab", "cells"])
def test_a_dead_host_blocks_only_hosts_that_share_its_votes_or_replicas(example: str) -> None:
    lab = load(example)
    for dead, host in itertools.permutations(lab.hosts, 2):
        peers = dead.roles == host.roles and bool(dead.roles & {"control", "storage", "cell"})
        for marks in ({}, {dead.name: ("any",)}):
            why = refusal(lab, {**healthy(lab), dead.name: GONE}, marks, host.name)
            assert bool(why and why.code != "MAINTAIN-NO-QUORUM") == peers, (dead.name, host.name)


def test_a_tie_breaker_and_its_controllers_are_peers(tmp_path) -> None:
    pair = load(str(tie_breaker_file(tmp_path)))
    voter = pair.services["corosync"].tie_breaker.name
    assert refusal(pair, {**healthy(pair), "c2": GONE}, {}, voter).code == "MAINTAIN-CLOUD-UNHEALTHY"
    assert refusal(pair, healthy(pair), {voter: ("any",)}, "c1").code == "MAINTAIN-IN-PROGRESS"


def test_a_sole_controller_is_drained_only_for_a_confirmed_outage() -> None:
    cells = load("cells")
    assert refusal(cells, healthy(cells), {}, "c1").code == "MAINTAIN-NO-QUORUM"
    assert refusal(cells, healthy(cells), {}, "c1", outage=True) is None


def test_the_host_itself_may_be_unhealthy_but_must_be_reachable(small: Cloud) -> None:
    assert refusal(small, with_unhealthy(healthy(small), "n2", "keystone"), {}, "n2") is None
    why = refusal(small, {**healthy(small), "g1": GONE}, {}, "g1")
    assert why is not None
    assert why.code == "HOST-UNREACHABLE"
    assert "g1" in why.message
    assert refusal(small, {**healthy(small), "g1": GONE}, {"g1": ("compute",)}, "g1") is None, "already drained"


def test_a_majority_must_be_left(small: Cloud) -> None:
    two = with_unhealthy(healthy(small), "n2", "galera")
    assert majorities(small, two, "n2") == [], "an unhealthy member does not count"
    (line,) = majorities(small, two, "n1")
    assert re.fullmatch(r"galera \(2 of 3.*\) .* 3 .* n1", line)
    assert majorities(small, two, "g1") == []


def test_a_controller_of_two_cannot_be_drained() -> None:
    from fournines.cli.clouds import load_located

    design, _ = load_located("two-controllers")
    for host in design.having("control"):
        views = healthy(design)
        assert refusal(design, views, {}, host.name) is not None
