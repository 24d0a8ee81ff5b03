"""Fault trees checked against an independent oracle (`judge.py`), and their content for specific designs."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import cache
from random import Random

import pytest
from designs import cloud
from judge import Judge, common_causes, parts
from live_tree import LiveTree

from fournines.design.faulttree.cut_sets import minimal
from fournines.design.predict import report
from fournines.design.predict.prediction import predict
from fournines.design.predict.structure import Structure, Structures
from fournines.design.predict.visible import Visible, self_hosted
from fournines.model import Cloud
from fournines.model.cloud import Needs

TWO = (
    "hosts.ctl[1-3]=",
    "hosts.ctl[1-2]={roles: [control], rack: 'r[1-2]', networks: {management: '10.20.0.[11-12]', "
    "storage: '10.20.2.[11-12]', tunnel: '10.20.1.[11-12]'}}",
)
"""Two controllers instead of three, without BMCs."""
SHARED = (*TWO, "services.galera={strategy: active-backup, disk: shared}")
FIVE = (
    "hosts.ctl[1-3]=",
    "hosts.ctl[1-5]={roles: [control], rack: r1, networks: {management: '10.20.0.[11-15]', "
    "storage: '10.20.2.[11-15]', tunnel: '10.20.1.[11-15]'}}",
)
MIXED = (
    "feeds=[a, b, c]",
    "racks.r1.feeds=[a, b]",
    "racks.r2.feeds=[b, c]",
    "racks.r3.feeds=[a]",
    "racks.r1.switches=[s1]",
    "racks.r2.switches=[]",
    "racks.r3.switches=[s2]",
)
"""Racks with overlapping feeds, or with a single one."""

DESIGNS: Mapping[str, tuple[str, ...]] = {
    "lab": ("lab",),
    "small": ("small",),
    "good": ("good",),
    "two controllers": ("good", *TWO),
    "a shared disk": ("good", *SHARED),
    "five controllers": ("good", *FIVE),
    "mixed feeds": ("good", *MIXED),
    "copies by host": ("good", "services.ceph={size: 4, min_size: 2}"),
    "two and a tie-breaker": ("good", *TWO, "services.galera.tie_breaker=net3", "services.corosync.tie_breaker=net3"),
    "four and a tie-breaker": ("lab", "hosts.g1.roles=[control, compute]", "services.galera.tie_breaker=n2"),
    "an external database": ("good", "services.galera.strategy=external"),
    "an external broker": ("good", "services.rabbitmq.strategy=external"),
    "external Ceph": (
        "good",
        *(f"services.{name}={{strategy: external}}" for name in ("ceph", "ceph-mgr", "ceph-osd", "radosgw")),
    ),
    "a local service with needs": ("good",),
}
STATES = 450


@cache
def resolved(design: str) -> Cloud:
    found = cloud(*DESIGNS[design])
    # No cloud file can express this design.
    if design == "a local service with needs":
        local = replace(found.services["haproxy-local"], needs=(Needs("etcd", "majority"), Needs("memcached", "local")))
        return replace(found, services={**found.services, "haproxy-local": local})
    return found


@cache
def trees(design: str) -> Mapping[Visible, Structure]:
    found = resolved(design)
    structures = Structures(found)
    return {visible: structures.of(visible) for visible in self_hosted(found)}


def tree(design: str, service: str) -> Structure:
    return next(found for visible, found in trees(design).items() if visible.name == service)


def fails(design: str, service: str, *down: str) -> bool:
    """Evaluate the tree with these parts down. All of them must be in the tree."""
    found = tree(design, service)
    assert {*down} <= found.parts.keys()
    return found.bdd.evaluate(set(down))


def states(found: Cloud, random: Random) -> list[set[str]]:
    """Random sets of failed parts: small or large, scattered or among similar hosts, with or without common causes."""
    everything, groups = parts(found), list(common_causes(found))
    drawn: list[set[str]] = []
    for _ in range(STATES):
        near = random.choice(found.hosts).name
        stem = near.rstrip("0123456789")
        here = [name for name in everything if stem in name]
        pool = random.choice((everything, here, here + groups))
        size = min(len(pool), random.choice((1, 2, 2, 3, 3, 4, 4, 6, 9)))
        drawn.append(set(random.sample(pool, size)))
    return drawn


@pytest.mark.parametrize("design", DESIGNS)
def test_trees_agree_with_the_oracle(design: str) -> None:
    found = resolved(design)
    down = dict.fromkeys(trees(design), 0)
    lives = {visible: LiveTree(each.tree) for visible, each in trees(design).items()}
    for state in states(found, Random(design)):
        judges = {changes: Judge(found, state, changes=changes) for changes in (False, True)}
        for visible, each in trees(design).items():
            own = state & each.parts.keys()
            failed = not judges[visible.changes].up(visible)
            assert each.bdd.evaluate(own) == failed, f"{visible.name} with {sorted(state)} down"
            assert flipped(lives[visible], own) == failed, f"{visible.name} with {sorted(state)} down"
            down[visible] += failed
    assert all(STATES * 0.02 < count < STATES * 0.95 for count in down.values()), down


def flipped(live: LiveTree, down: Collection[str]) -> bool:
    """Evaluate the live tree with these parts down, then restore it."""
    was = live.failed
    for name in down:
        live.flip(name)
    failed = live.failed
    for name in down:
        live.flip(name)
    assert (was, live.failed) == (False, False)
    return failed


@pytest.mark.parametrize("design", DESIGNS)
def test_spofs_match_the_oracle_and_the_order_1_cut_sets(design: str) -> None:
    found = resolved(design)
    judged = {
        (name, changes): Judge(found, {name}, changes=changes) for name in parts(found) for changes in (False, True)
    }
    for visible, each in trees(design).items():
        alone = [name for name in parts(found) if not judged[name, visible.changes].up(visible)]
        assert list(each.spofs) == sorted(alone) == minimal(each.bdd).singles(), visible.name
        assert alone


@pytest.mark.parametrize("design", ["lab", "good"])
def test_the_oracle_confirms_each_minimal_cut_set(design: str) -> None:
    found, random = resolved(design), Random(design)
    for visible, each in trees(design).items():
        some = list(each.cut_sets)
        for cut in random.sample(some, min(25, len(some))):
            assert not Judge(found, cut, changes=visible.changes).up(visible), cut
            for left_out in cut:
                assert Judge(found, {*cut} - {left_out}, changes=visible.changes).up(visible), (cut, left_out)


def test_every_part_is_in_some_cut_set() -> None:
    for visible, each in trees("good").items():
        unused = each.parts.keys() - {
            name for cut, many in each.cut_sets.containing().items() if many for name in [cut]
        }
        assert not unused, visible.name


def test_trees_are_monotone() -> None:
    found, random = cloud("good"), Random(7)
    for state in states(found, random):
        for visible, each in trees("good").items():
            own = sorted(state & each.parts.keys())
            fewer = set(own[: random.randint(0, len(own))])
            assert each.bdd.evaluate(fewer) <= each.bdd.evaluate(set(own)), visible.name


def test_soft_needs_are_in_no_tree() -> None:
    everywhere = {name for each in trees("good").values() for name in each.parts}
    assert not any("memcached" in name for name in everywhere)
    assert not any("neutron-metadata" in name for name in everywhere)


def test_only_writing_services_depend_on_the_message_bus() -> None:
    lost = "rabbitmq on ctl1", "rabbitmq on ctl2"
    for visible, each in trees("good").items():
        assert ("all of rabbitmq at once" in each.parts) == visible.changes, visible.name
        assert any(placement.name == "rabbitmq" for placement in each.dependencies) == visible.changes
    assert fails("good", "api-write", *lost)
    assert not fails("good", "api-write", *lost[:1])


def test_api_writes_depend_on_disks_and_reads_do_not() -> None:
    assert not any(part.kind == "disk" for part in tree("good", "api-read").parts.values())
    assert any(part.kind == "disk" for part in tree("good", "api-write").parts.values())


def test_three_controllers_tolerate_one_failure_but_not_two() -> None:
    hosts = [f"host ctl{number}" for number in (1, 2, 3)]
    assert [fails("good", "token", *hosts[:count]) for count in range(4)] == [False, False, True, True]
    assert fails("good", "token", hosts[0], "galera on ctl2")
    assert not fails("good", "token", "host ctl1", "galera on ctl1", "corosync on ctl1", "haproxy on ctl1")
    assert not fails("good", "token", "keystone on ctl1", "keystone on ctl2"), "any one member suffices"
    assert not fails("good", "token", "keystone on ctl1", "haproxy-local on ctl2")
    assert fails("good", "token", "keystone on ctl1", "haproxy-local on ctl2", "keystone on ctl3")


def test_five_controllers_tolerate_two_failures() -> None:
    hosts = [f"host ctl{number}" for number in (1, 2, 3, 4, 5)]
    assert [fails("five controllers", "token", *hosts[:count]) for count in range(6)] == [False] * 3 + [True] * 3


def test_two_controllers_fence_each_other_but_a_database_of_two_stops() -> None:
    """Corosync has two_node; Galera has no equivalent."""
    assert not fails("two controllers", "token", "corosync on ctl1")
    assert not fails("two controllers", "token", "pacemaker on ctl1", "corosync on ctl1")
    assert fails("two controllers", "token", "corosync on ctl1", "corosync on ctl2")
    assert fails("two controllers", "token", "galera on ctl1")
    assert {"host ctl1", "host ctl2"} <= {*tree("two controllers", "token").spofs}


def test_a_shared_disk_database_survives_either_host_but_not_the_disk() -> None:
    disk = tree("a shared disk", "token").parts["shared disk of galera"]
    assert (disk.kind, disk.group, disk.loc) == ("disk", "", ("services", "galera"))
    assert fails("a shared disk", "token", "shared disk of galera")
    assert not fails("a shared disk", "token", "host ctl1")
    assert not fails("a shared disk", "token", "galera on ctl1")
    assert fails("a shared disk", "token", "galera on ctl1", "galera on ctl2")
    assert "shared disk of galera" not in tree("good", "token").parts


def test_ceph_tolerates_failures_by_its_failure_domain() -> None:
    assert not fails("good", "volume-io", "rack r1")
    assert not fails("good", "volume-io", "host sto1", "host sto2", "disk d1 of sto1", "disk d2 of sto2")
    assert fails("good", "volume-io", "disk d1 of sto1", "disk d2 of sto3")
    hosts = "host sto1", "host sto2", "host sto3"
    assert [fails("copies by host", "volume-io", *hosts[:count]) for count in range(4)] == [False] * 3 + [True]
    assert not fails("copies by host", "volume-io", "disk d1 of sto1", "disk d2 of sto1", "host sto1", "host sto2")


def test_a_rack_fails_with_its_last_feed_or_switch() -> None:
    feeds = "feed a", "feed b"
    assert [fails("good", "volume-io", *feeds[:count]) for count in range(3)] == [False, False, True]
    assert fails("good", "volume-io", "switch s1", "switch s2")
    assert not fails("good", "volume-io", "feed a", "switch s2")
    assert "switch oob" not in tree("good", "volume-io").parts, "only BMCs depend on it"


def test_the_feeds_common_cause_hits_every_host_with_a_feed() -> None:
    """Racks r1 (a, b; s1), r2 (b, c; no switch), r3 (a; s2): a controller in each."""
    for service in ("token", "dhcp"):
        assert not fails("mixed feeds", service, "feed b")
        assert fails("mixed feeds", service, "all feeds at once")
    assert not fails("mixed feeds", "dhcp", "feed a", "feed b"), "r2 still has feed c"
    assert fails("mixed feeds", "token", "all switches at once"), "r1 and r3 are a majority"
    assert not fails("mixed feeds", "dhcp", "all switches at once"), "r2 declares no switch"
    parts = tree("mixed feeds", "token").parts
    groups = {"feed a": "feeds", "feed b": "feeds", "feed c": "feeds", "switch s1": "switches", "switch s2": "switches"}
    assert {name: parts[name].group for name in groups} == groups
    one = cloud("good", *(f"racks.r{rack}.feeds=[a]" for rack in (1, 2, 3)))
    parts = Structures(one).of(next(each for each in self_hosted(one) if each.name == "token")).parts
    assert parts["feed a"].group == "", "a single feed has no common-cause group"
    assert "all feeds at once" not in parts


def test_a_local_dependencys_common_cause_hits_its_dependents() -> None:
    assert fails("good", "token", "all of haproxy-local at once")
    assert fails("good", "create-guest", "all of libvirt at once")
    assert fails("good", "floating-ip", "all of openvswitch at once")


def test_a_guest_needs_its_host_and_none_of_the_daemons_there() -> None:
    guest = tree("small", "guest")
    assert "host g1" in guest.spofs
    assert {"nova-compute on g1", "libvirt on g1", "openvswitch on g1"}.isdisjoint(guest.parts)


def test_with_instance_ha_a_guest_depends_on_no_single_host() -> None:
    without_routers = Structures(cloud("good")).of(Visible("alone", "", "fip", tuple(guest_needs("compute-agent"))))
    hosts = {host.name for host in cloud("good").having("compute")}
    assert len(hosts) > 1
    assert {name for name in without_routers.parts if name.startswith("host ")} == {f"host {name}" for name in hosts}
    assert not {f"host {name}" for name in hosts} & {*without_routers.spofs}
    assert [placement.name for placement in without_routers.dependencies] == ["compute-agent"], "its failovers count"
    assert not any("agent" in name for name in without_routers.parts)


def guest_needs(*targets: str) -> list[Needs]:
    guest = next(visible for visible in trees("small") if visible.name == "guest")
    return [need for need in guest.needs if need.target in targets]


def test_an_external_service_never_fails() -> None:
    found = trees("an external database")
    assert not any("galera" in name for each in found.values() for name in each.parts)
    assert not any(placement.name == "galera" for each in found.values() for placement in each.dependencies)


def test_fully_external_services_are_not_predicted() -> None:
    usual, elsewhere = ({visible.name for visible in trees(design)} for design in ("good", "external Ceph"))
    assert usual - elsewhere == {"volume-io", "s3"}
    found = cloud(*DESIGNS["external Ceph"])
    lines = report.table(list(predict(found, years=10)), found)
    assert lines[-1].endswith("externally operated services: volume-io, s3.")


def test_members_lists_the_parts_that_take_each_member_down() -> None:
    token = tree("good", "token")
    assert [*map(set, token.members["keystone"])] == [
        {f"keystone on {host}", f"haproxy-local on {host}", f"haproxy-tls on {host}", f"host {host}"}
        for host in ("ctl1", "ctl2", "ctl3")
    ]
    assert {*tree("good", "volume-io").members["ceph-osd"][0]} == {
        "ceph-osd on sto1",
        "disk d1 of sto1",
        "disk d2 of sto1",
        "host sto1",
    }


def test_the_variable_order_has_each_part_once() -> None:
    for design in DESIGNS:
        for each in trees(design).values():
            assert sorted(each.order) == sorted(each.parts)
