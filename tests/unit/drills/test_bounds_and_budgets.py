from __future__ import annotations

import math
from typing import get_args

import pytest

from fournines.cli.clouds import load
from fournines.clients.probes import ApiProbe, Probe
from fournines.clients.probes import catalogue as probes
from fournines.drills.bounds import Part, bound, floor
from fournines.drills.faults import catalogue as faults
from fournines.drills.faults import named
from fournines.drills.forecast import affecting
from fournines.model.budgets import CLASSES, COLUMNS, budget
from fournines.model.columns import SEVERITY, Letter
from fournines.model.timers import LAB, METAL, Timers

TOKEN, WRITE = probes()["token"], probes()["write"]
BLOCK_WRITE, BLOCK_READ = probes()["block-write"], probes()["block-read"]
S3 = probes()["s3-put"]
GUEST = probes()["guest-http"]


def test_budget_table() -> None:
    assert budget({"D"}, ("token",)) == budget({"D"}, ("read",)) == budget({"D"}, ("write",)) == 15
    assert budget({"C"}, ("write",)) == 10
    assert budget({"H"}, ("volume-io",)) == 180
    assert budget({"X"}, ("token",)) is None
    assert budget({"-"}, ("token",)) == 0
    for letter in CLASSES:
        for column in COLUMNS:
            value = budget({letter}, (column,))
            assert value is None or value >= 0


def test_every_probe_has_a_budget_for_every_fault() -> None:
    for fault in faults().values():
        for probe in probes().values():
            may_stop = fault.letter == "X" or (
                fault.blocks and probe.column in ("create", "attach", "volume-io", "image", "s3")
            )
            assert (budget({fault.letter}, probe.columns) is None) == may_stop


def test_a_probe_through_a_router_gets_the_router_budget() -> None:
    write = probes()["guest-write"]
    assert write.columns == ("volume-io", "fip")
    assert budget({"G"}, write.columns) == budget({"G"}, ("fip",)) == 5
    assert budget({"F"}, write.columns) == budget({"F"}, ("volume-io",)) == 30
    assert bound(LAB, {"router"}, write, 0.5) == bound(LAB, {"router"}, GUEST, 0.5)
    assert bound(LAB, {"osds"}, write, 0.5) == LAB.block_failover() + 0.5
    assert bound(LAB, {"vip", "writer"}, write, 0.5) == 0
    assert floor(LAB, {"osds", "copies"}, write) == 0


@pytest.mark.parametrize("timers", [LAB, METAL])
def test_dhcp_renewal_bounds_and_budgets(timers: Timers) -> None:
    renew = probes()["dhcp-renew"]
    assert renew.columns == ("dhcp", "fip"), "the probe reaches the guest through a router"
    assert bound(timers, {"vip", "writer", "member", "osds", "broker"}, renew, 0.5) == 0
    assert bound(timers, {"router"}, renew, 0.5) == bound(timers, {"router"}, GUEST, 0.5)
    assert bound(timers, {"router", "dhcp"}, renew, 0.5) == timers.network_reassigned() + 0.5
    assert bound(timers, {"router", "dhcp"}, GUEST, 0.5) == bound(timers, {"router"}, GUEST, 0.5)
    assert bound(timers, {"guests"}, renew, 0) == bound(timers, {"guests"}, GUEST, 0)
    assert bound(timers, {"switch"}, GUEST, 0.5) == timers.switch_back + 0.5
    assert floor(timers, {"vip", "router", "dhcp"}, renew) == 0
    assert (budget({"G"}, renew.columns), budget({"S"}, renew.columns)) == (15, 15)
    assert (budget({"H"}, renew.columns), budget({"D"}, renew.columns)) == (180, 0)


@pytest.mark.parametrize("timers", [LAB, METAL])
def test_guest_creation_depends_on_every_part_it_uses(timers: Timers) -> None:
    create = probes()["create-to-answer"]
    assert set(create.columns) == {"create", "volume-io", "dhcp", "fip"}
    dependencies: tuple[Part, ...] = ("broker", "osds", "router", "guests", "vip", "dhcp")
    for lost in dependencies:
        assert bound(timers, {lost}, create, 50) > 50, lost
    assert bound(timers, {"member"}, create, 0) == bound(timers, {"member"}, WRITE, 0), "the database must commit"
    assert floor(timers, {"vip", "osds", "copies", "router"}, create) == 0
    assert [budget({letter}, create.columns) for letter in ("D", "E", "F", "G")] == [60, 30, 30, 60]
    assert budget({"H"}, create.columns) == 180, "the probe's guest may be on the lost host"


def test_a_broker_adds_to_the_other_lost_parts() -> None:
    assert bound(LAB, {"broker", "member"}, probes()["zone-read"], 0) >= LAB.bus_failover()
    assert bound(LAB, {"broker", "vip"}, TOKEN, 0) == bound(LAB, {"vip"}, TOKEN, 0) > 0


def test_a_host_with_several_roles_gets_the_largest_budget() -> None:
    assert budget({"D", "G"}, ("token",)) == budget({"D"}, ("token",))
    assert budget({"D", "G"}, ("fip",)) == budget({"G"}, ("fip",))
    assert budget({"D", "X"}, ("token",)) is None


@pytest.mark.parametrize("timers", [LAB, METAL])
def test_router_failover_depends_only_on_vrrp_timers(timers: Timers) -> None:
    assert bound(timers, {"vip", "writer", "member", "osds"}, GUEST, 0.1) == 0
    assert bound(timers, {"router"}, TOKEN, 0.1) == 0
    assert bound(timers, {"router", "vip"}, GUEST, 0.1) <= 5 == budget({"G"}, ("fip",))
    # VRRP fails over after three missed advertisements.
    assert bound(timers, {"router"}, GUEST, 0) > 3 * timers.vrrp_advert


@pytest.mark.parametrize("timers", [LAB, METAL])
def test_guest_failover_includes_fencing_and_boot(timers: Timers) -> None:
    least = timers.guest_check_fall * timers.guest_check_interval + timers.fence + timers.guest_start
    assert least < bound(timers, {"guests"}, GUEST, 0) <= (budget({"H"}, ("fip",)) or 0)
    assert bound(timers, {"guests", "router"}, GUEST, 0) == bound(timers, {"guests"}, GUEST, 0), "concurrent failovers"
    assert bound(timers, {"guests"}, TOKEN, 0.1) == 0


@pytest.mark.parametrize("timers", [LAB, METAL])
def test_a_crashed_guest_needs_no_fence(timers: Timers) -> None:
    assert timers.guest_start < bound(timers, {"qemu"}, GUEST, 0) < bound(timers, {"guests"}, GUEST, 0)
    assert bound(timers, {"qemu"}, TOKEN, 0.1) == 0


def test_the_bound_is_zero_when_nothing_is_lost() -> None:
    assert bound(LAB, frozenset(), TOKEN, 0.2) == 0


def test_concurrent_failovers_are_not_added() -> None:
    both = bound(LAB, {"vip", "writer", "member"}, TOKEN, 0)
    assert both == max(bound(LAB, {"vip"}, TOKEN, 0), bound(LAB, {"writer", "member"}, TOKEN, 0))


@pytest.mark.parametrize("timers", [LAB, METAL])
def test_bounds_follow_from_the_timers(timers: Timers) -> None:
    assert bound(timers, {"vip"}, TOKEN, 0.25) == pytest.approx(timers.vip_failover() + timers.connect + 0.25)
    member = bound(timers, {"member"}, WRITE, 0)
    assert member == pytest.approx(timers.evs_suspect + timers.evs_install + timers.connect)
    assert bound(timers, {"member"}, TOKEN, 0) < member, "reads do not wait for commits"
    assert floor(timers, {"vip"}, TOKEN) < timers.vip_failover()
    assert floor(timers, {"writer", "member"}, TOKEN) == 0


@pytest.mark.parametrize("timers", [LAB, METAL])
def test_storage_and_apis_are_independent(timers: Timers) -> None:
    disks, apis = frozenset[Part]({"osds", "copies"}), frozenset[Part]({"vip", "writer", "member"})
    assert bound(timers, disks, TOKEN, 0.2) == bound(timers, apis, BLOCK_WRITE, 0.2) == 0
    assert floor(timers, disks, TOKEN) == floor(timers, apis, BLOCK_WRITE) == 0
    assert bound(timers, disks | apis, TOKEN, 0.2) == bound(timers, apis, TOKEN, 0.2)
    assert bound(timers, disks, BLOCK_READ, 0.2) == pytest.approx(timers.block_failover() + 0.2)
    assert 0 < floor(timers, disks, BLOCK_WRITE) < timers.block_failover()
    assert floor(timers, disks, BLOCK_READ) == 0, "a read needs one replica, which may be up"
    assert floor(timers, {"osds"}, BLOCK_WRITE) == 0, "some blocks have no replica on that host"
    assert bound(timers, disks, S3, 0) == timers.block_failover() + timers.connect, "objects are on the OSDs too"
    assert 0 < bound(timers, {"osd"}, BLOCK_WRITE, 0) < bound(timers, {"osds"}, BLOCK_WRITE, 0)
    assert bound(timers, disks, BLOCK_WRITE, 0) <= (budget({"F"}, ("volume-io",)) or 0)


def test_lab_storage_bounds() -> None:
    assert bound(LAB, {"osds", "copies"}, BLOCK_WRITE, 0.1) <= 15
    assert bound(LAB, {"osd"}, BLOCK_WRITE, 0) <= 2
    assert budget({"O"}, ("volume-io",)) == 3
    assert budget({"Q"}, ("token",)) == 0, "storage without a quorum stops no API"


def test_lab_bounds_fit_the_power_loss_budget() -> None:
    for probe in probes().values():
        if probe.column == "dns":
            assert bound(LAB, {"vip", "writer", "member"}, probe, 0.5) == 0
        elif isinstance(probe, ApiProbe) and not probe.guest_path:
            assert bound(LAB, {"vip", "writer", "member"}, probe, 0.5) < (budget({"D"}, (probe.column,)) or 0)


def test_budgets_grow_with_severity() -> None:
    assert sorted(SEVERITY) == sorted(get_args(Letter))

    def cost(letter: Letter) -> float:
        found = [budget({letter}, {column}) for column in COLUMNS]
        return sum(math.inf if each is None else each for each in found)

    costs = [cost(letter) for letter in SEVERITY]
    assert costs == sorted(costs)


PROBES = frozenset({"token", "write", "volume-read", "dashboard", "create-to-answer", "block-write"})


@pytest.mark.parametrize(
    ("daemon", "by"),
    [
        ("keystone", PROBES),
        ("cinder-api", {"volume-read"}),
        ("horizon", {"dashboard"}),
        ("cinder-scheduler", {"create-to-answer"}),
        ("memcached", PROBES),
        ("haproxy-local", PROBES),
    ],
)
def test_a_hung_daemon_affects_only_its_clients(daemon: str, by: set[str]) -> None:
    cloud, fault, lost = load("lab"), named("freeze").aimed(daemon), frozenset[Part]({"hung"})
    assert {name for name in PROBES if affecting(lost, fault, probes()[name], cloud)} == by
    for name in PROBES:
        assert affecting(frozenset({"writer", "hung"}), fault, probes()[name], cloud) == {"writer", "hung"}


@pytest.mark.parametrize("probe", [BLOCK_READ, BLOCK_WRITE], ids=lambda probe: probe.name)
def test_block_probes_resolve_the_budget_of_one_osd(probe: Probe) -> None:
    """The shortest detectable stall (one request just over the limit, plus an interval) must fit in the budget."""
    assert probe.stall_s is not None
    allowed = budget({"O"}, probe.columns)
    assert allowed is not None
    assert probe.interval_s + max(probe.stall_s, probe.interval_s) < allowed
