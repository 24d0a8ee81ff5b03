"""Coverage of minimal cut sets by drills."""

from __future__ import annotations

from typing import Any

import pytest
from drilled_clouds import design, model, observation

from fournines.report.posterior.cuts import Covered, covered
from fournines.report.posterior.model import Cut
from fournines.report.posterior.observation import Observation
from fournines.report.posterior.trial import trials


def cut(*hosts: str, daemons: tuple[tuple[str, str], ...] = (), drillable: bool = True) -> Cut:
    parts = (*(f"host {name}" for name in hosts), *(f"{service} on {host}" for service, host in daemons))
    return Cut(
        parts or ("a flood",),
        1e-6,
        tuple(dict[str, float]() for _ in parts),
        frozenset(hosts),
        frozenset(daemons),
        drillable,
    )


def found(own: Cut, *drills: Observation) -> Covered:
    (only,) = covered(design(model(cuts=[own])), trials(drills))
    return only


def storage(drill: int, *hosts: str, **more: Any) -> Observation:
    return observation(
        drill, fault="storage-host-power-loss", roles=("storage",), hosts=hosts, target="storage", **more
    )


def test_a_drill_of_both_covers_both() -> None:
    own = found(cut("s1", "s2"), storage(1, "s1"), storage(2, "s1", "s2"))
    assert (own.drills, own.alike, own.assumed, own.services) == (("0002",), (), False, ("token",))


def test_equivalent_hosts_count_and_are_listed_separately() -> None:
    own = found(cut("s1", "s2"), storage(1, "s2", "s3"), observation(2, hosts=("c1", "c2")))
    assert (own.drills, own.alike, own.assumed) == ((), ("0001",), False)


def test_drills_with_fewer_hosts_come_first() -> None:
    own = found(cut("s1"), storage(1, "s1", "s2"), storage(2, "s1"))
    assert own.drills == ("0002", "0001")


def test_a_lost_host_covers_its_daemons_but_a_killed_daemon_not_its_host() -> None:
    mixed = cut("s1", daemons=(("ceph", "s2"),))
    killed: dict[str, Any] = {"silences": False, "stops": "ceph"}
    assert found(mixed, storage(1, "s1", "s2")).drills == ("0001",)
    assert found(mixed, storage(1, "s1", "s2", **killed)).assumed
    both = cut(daemons=(("ceph", "s1"), ("ceph", "s2")))
    assert found(both, storage(1, "s1", "s2", **killed)).drills == ("0001",)
    assert found(both, storage(1, "s2", "s3", **killed)).alike == ("0001",)
    assert found(cut(daemons=(("ceph-osd", "s1"),)), storage(1, "s1", **killed)).assumed


@pytest.mark.parametrize(("recovered", "assumed"), [(True, False), (False, False), (None, True)])
def test_only_drills_with_a_known_result_cover_a_cut_set(recovered: bool | None, assumed: bool) -> None:
    assert found(cut("s1"), storage(1, "s1", recovered=recovered)).assumed is assumed


def test_a_cut_set_that_no_fault_can_produce_is_assumed() -> None:
    everything = storage(1, "s1", "s2", "s3")
    assert found(cut("s1", drillable=False), everything).assumed
    assert found(cut(), everything).assumed


def test_shared_cut_sets_are_listed_once_and_high_order_ones_are_omitted() -> None:
    one, many = cut("s1"), cut("s1", "s2", "s3")
    both = covered(design(model(cuts=[one, many]), model(cuts=[one])), [])
    assert [(each.parts, each.services) for each in both] == [(("host s1",), ("token", "token"))]
