"""How the whole prediction, failovers included, responds to one more host or role in random designs."""

from __future__ import annotations

from collections.abc import Sequence

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from fournines.design.predict.prediction import Prediction, predict
from fournines.design.predict.remarks import growth_remarks
from fournines.model import resolve
from fournines.model.spec import Spec
from fournines.services import catalogue

ROLES = ("control", "network", "compute", "storage")
Hosts = Sequence[set[str]]
DEDICATED = [{role} for role in ROLES for _ in range(3)]
CONVERGED = [{*ROLES}] * 3
MIXED = [{"control", "network"}] * 3 + [{"compute"}] * 3 + [{"storage"}] * 3
QUICK = settings(max_examples=10, derandomize=True, deadline=None)
NOISE_S = 1e-6


def predictions(hosts: Hosts) -> dict[str, Prediction]:
    """Each host has a rack of its own."""
    networks = {"management": 0, "external": 1}
    file = {
        "name": "random",
        "feeds": ["a", "b"],
        "racks": {f"r{n}": {"feeds": ["a", "b"]} for n in range(len(hosts))},
        "networks": {name: {"cidr": f"10.9.{subnet}.0/24"} for name, subnet in networks.items()},
        "hosts": {
            f"h{n}": {
                "roles": sorted(roles),
                "rack": f"r{n}",
                "networks": {name: f"10.9.{subnet}.{20 + n}" for name, subnet in networks.items()},
                "disks": {"a": {}} if "storage" in roles else {},
            }
            for n, roles in enumerate(hosts)
        },
    }
    return {each.name: each for each in predict(resolve(Spec.model_validate(file), catalogue()))}


@st.composite
def designs(draw: st.DrawFn) -> Hosts:
    hosts: list[set[str]] = [set() for _ in range(draw(st.integers(3, 8)))]
    for role in ROLES:
        number = 3 if role in ("control", "storage") else draw(st.integers(1, 3))
        for index in draw(st.permutations(range(len(hosts))))[:number]:
            hosts[index].add(role)
    return [roles for roles in hosts if roles]


def overlaps_s(prediction: Prediction) -> float:
    spofs = {*prediction.analysis.structure.spofs}
    return sum(cause.yearly_s for cause in prediction.causes if {*cause.parts} - spofs)


@QUICK
@given(designs(), st.sets(st.sampled_from(["compute", "network"]), min_size=1))
@example(CONVERGED, {"compute"})
def test_a_spare_host_never_makes_a_prediction_worse(hosts: Hosts, spare: set[str]) -> None:
    before, after = predictions(hosts), predictions([*hosts, spare])
    users = [roles for roles in hosts if roles & {"compute", "network"}]
    if len(users) == 1 and spare == {"compute"}:
        # Guests shared a host with their only router. Those on the new host depend on two hosts.
        del before["guest"]
    assert not [name for name in before if after[name].downtime_s > before[name].downtime_s + NOISE_S]


@QUICK
@given(designs(), st.data())
def test_a_role_that_adds_no_redundancy_never_makes_it_better(hosts: Hosts, data: st.DataObject) -> None:
    """A fourth voter or storage host adds none; another role adds none to services that do not use it."""
    hosts = [*hosts, {"compute"}]
    index, role = data.draw(st.sampled_from([(n, r) for n, own in enumerate(hosts) for r in ROLES if r not in own]))
    # Last, so that Ceph's three monitors stay where they are.
    others = [*hosts[:index], *hosts[index + 1 :]]
    before, after = predictions([*others, hosts[index]]), predictions([*others, hosts[index] | {role}])
    users = {
        "compute": {"create-guest", "attach-volume", "guest"},
        "network": {"create-guest", "floating-ip", "dhcp", "guest"},
    }.get(role, set())
    assert {name for name in before if after[name].downtime_s < before[name].downtime_s - NOISE_S} <= users
    for name in users:
        assert f"all {role} hosts at once" in after[name].analysis.structure.spofs


def test_one_more_role_on_a_compute_host_removes_no_cause_of_guest_creation() -> None:
    extra = [*MIXED[:5], {"compute", "network"}, *MIXED[6:]]
    before, after = (predictions(hosts)["create-guest"] for hosts in (MIXED, extra))
    assert after.analysis.structure.spofs == before.analysis.structure.spofs
    assert after.downtime_s == pytest.approx(before.downtime_s, abs=0.01)


def test_all_roles_on_three_hosts_escape_no_common_cause() -> None:
    dedicated, converged = predictions(DEDICATED), predictions(CONVERGED)
    for name, each in dedicated.items():
        assert {*each.analysis.structure.spofs} <= {*converged[name].analysis.structure.spofs}
        if name == "create-guest":
            # It needs every role anyway, and fewer hosts have fewer overlapping failures.
            assert converged[name].downtime_s == pytest.approx(each.downtime_s, abs=10)
        else:
            assert converged[name].downtime_s > each.downtime_s + 60


@pytest.mark.parametrize("role", ["control", "storage"])
def test_a_fourth_voter_or_storage_host_adds_only_overlaps_and_is_explained(role: str) -> None:
    before, after = predictions(DEDICATED), predictions([*DEDICATED, {role}])
    for name, each in before.items():
        assert after[name].downtime_s - overlaps_s(after[name]) == pytest.approx(each.downtime_s - overlaps_s(each))
    (remark,) = growth_remarks(before["token"].cloud, after["token"].cloud)
    assert role in remark
    assert not growth_remarks(after["token"].cloud, before["token"].cloud)
