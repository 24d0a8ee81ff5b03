"""Targets, fault impact, health problems and audits. An audit that could not check is never ok."""

from __future__ import annotations

import json
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from views import GONE, cloud, galera, healthy_views, host, member, with_facts

from fournines.cli.clouds import load
from fournines.clients.probes import Api
from fournines.deploy.inspect import HostView
from fournines.drills.audits import Evidence, Verdict, audit_all, catalogue
from fournines.drills.faults import named
from fournines.drills.impact import lost_parts, parts_on
from fournines.drills.remote import WriteLedger
from fournines.drills.targets import resolve
from fournines.errors import DrillError, HostError
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud, Placement
from fournines.model.strategies import QUORUM
from fournines.ops.facts import HealthProblem, Views, summarize_problems, unhealthy

CLOUD = cloud()
NO_API = Api(endpoints={}, ca_file="", username="", password="", project="")


@dataclass
class Client:
    """A host on which `mariadb` prints the ids in a file."""

    name: str
    ids: Path

    def argv(self, command: Sequence[str]) -> list[str]:
        assert command[0] == "mariadb"
        if not self.ids.exists():
            raise HostError(self.name, "is off")
        return [
            sys.executable,
            "-c",
            "import sys; sys.stdin.read(); print(open(sys.argv[1]).read(), end='')",
            str(self.ids),
        ]


def assert_rejected(target: str, views: Views, cloud: Cloud, code: str, pattern: str) -> DrillError:
    with pytest.raises(DrillError, match=pattern) as caught:
        resolve(target, views, cloud)
    assert caught.value.code == code
    return caught.value


def judge(name: str, views: Mapping[str, HostView], fleet: Fleet | None = None, **acks: tuple[str, ...]) -> Verdict:
    ids = {probe.replace("_", "-"): ids for probe, ids in acks.items()}
    evidence = Evidence(CLOUD, fleet or {}, views, ids, NO_API)
    outcome, detail = catalogue()[name].look(evidence)
    return Verdict(name, outcome, detail)


def test_targets() -> None:
    views = healthy_views(vip="c2", writer="c1")
    assert resolve("vip", views, CLOUD) == ("c2",)
    assert resolve("writer", views, CLOUD) == ("c1",)
    assert resolve("c3", views, CLOUD) == ("c3",)
    assert parts_on(("c2",), views, CLOUD) == {"vip", "member"}
    assert parts_on(("c1",), views, CLOUD) == {"writer", "member"}
    assert parts_on(("c3",), views, CLOUD) == {"member"}
    assert parts_on((), views, CLOUD) == frozenset()


def stored(leader: str = "s2", hosts: int = 3) -> tuple[Cloud, dict[str, HostView]]:
    """The cloud with storage hosts added, of which `leader` has the leading monitor."""
    names = [f"s{n}" for n in range(1, hosts + 1)]
    storage = tuple(
        replace(CLOUD.hosts[0], name=name, index=9 + n, roles=frozenset({"storage"})) for n, name in enumerate(names)
    )
    services = {name: Placement(name, QUORUM, storage, (), ()) for name in ("ceph", "ceph-osd")}
    mon = {"state": "peon", "leader": leader, "quorum": names}
    views = {name: host(ceph=member(mon), ceph_osd=member({"up": [0], "down": []})) for name in names}
    larger = replace(CLOUD, hosts=(*CLOUD.hosts, *storage), services={**CLOUD.services, **services})
    return larger, {**healthy_views(), **views}


def test_targets_among_storage_hosts() -> None:
    cloud, views = stored()
    assert resolve("mon-leader", views, cloud) == ("s2",)
    assert resolve("storage", views, cloud) == ("s1",)
    for target in ("storage:2", "storage:majority"):
        assert resolve(target, views, cloud) == ("s1", "s2")
    assert resolve("storage:minority", views, cloud) == resolve("storage:one", views, cloud) == ("s1",)
    assert resolve("control:all", views, cloud) == ("c1", "c2", "c3")
    assert resolve("s3,s1", views, cloud) == ("s1", "s3"), "in the cloud file's order"
    for target in ("storage:0", "storage:4", "storage:few", "compute", "network:all"):
        assert_rejected(target, views, cloud, "TARGET-COUNT-INVALID", target)
    assert_rejected("mon-leader", {**views, "s1": GONE, "s2": GONE, "s3": GONE}, cloud, "TARGET-UNRESOLVED", "no host")
    disputed = {**views, "s3": host(ceph=member({"leader": "s1"}))}
    assert_rejected("mon-leader", disputed, cloud, "TARGET-UNRESOLVED", "s1 and s2")
    assert_rejected("mon-leader", healthy_views(), CLOUD, "TARGET-UNRESOLVED", "no host")


def test_parts_lost_with_storage_hosts() -> None:
    cloud, views = stored()
    assert parts_on(("s1",), views, cloud) == {"osds", "copies"}, "no VIP and no database: no API may notice"
    assert parts_on(("s1",), views, stored(hosts=5)[0]) == {"osds"}
    assert lost_parts(named("osd-kill"), ("s1",), views, cloud) == {"osd"}
    assert lost_parts(named("mon-leader-kill"), ("s2",), views, cloud) == frozenset()
    assert lost_parts(named("storage-host-isolate"), ("s1",), views, cloud) == {"osds", "copies"}


def test_parts_lost_with_a_virtual_switch() -> None:
    services = {**CLOUD.services, "neutron-l3": Placement("neutron-l3", QUORUM, CLOUD.hosts, (), ())}
    cloud = replace(CLOUD, services=services)
    routers = {
        name: host(**{"neutron-l3": member({"ready": ["r"], "active": ["r"] if name == "c2" else []})})
        for name in ("c1", "c2", "c3")
    }
    assert lost_parts(named("ovs-kill"), ("c2",), routers, cloud) == {"router"}, (
        "another host routes after VRRP's timers"
    )
    assert lost_parts(named("ovs-kill"), ("c1",), routers, cloud) == frozenset()
    assert lost_parts(named("l3-agent-kill"), ("c2",), routers, cloud) == frozenset()
    database = named("kill").aimed("ovsdb-server:c2")
    assert lost_parts(database, ("c2",), routers, cloud) == frozenset(), "the switch forwards without it"


def test_guests_wait_for_their_own_switch() -> None:
    agent = Placement("compute-agent", QUORUM, CLOUD.hosts, (), ())
    cloud = replace(CLOUD, services={**CLOUD.services, "compute-agent": agent})
    views = {
        name: host(**{"compute-agent": member({"running": ["a-guest"] if name == "c2" else []})})
        for name in ("c1", "c2", "c3")
    }
    assert lost_parts(named("ovs-kill"), ("c2",), views, cloud) == {"switch"}
    assert lost_parts(named("ovs-kill"), ("c1",), views, cloud) == frozenset()


@pytest.mark.parametrize(("agents", "lost"), [(1, {"dhcp"}), (2, set[str]())])
def test_the_only_dhcp_agent_is_lost_with_its_host(agents: int, lost: set[str]) -> None:
    """With two agents, both answer. Killing the agent's process leaves its DHCP servers running."""
    options = {"dhcp_agents_per_network": agents}
    dhcp = Placement("neutron-dhcp", QUORUM, CLOUD.hosts[:2], (), ())
    servers = Placement("neutron", QUORUM, CLOUD.hosts, (), (), options=options)
    cloud = replace(CLOUD, services={"neutron-dhcp": dhcp, "neutron": servers, **CLOUD.services})
    assert lost_parts(named("network-node-power-loss"), ("c2",), healthy_views(), cloud) - {"member"} == lost
    assert lost_parts(named("ovs-kill"), ("c2",), healthy_views(), cloud) == lost
    assert lost_parts(named("network-node-power-loss"), ("c3",), healthy_views(), cloud) == {"member"}
    assert lost_parts(named("dhcp-agent-kill"), ("c2",), healthy_views(), cloud) == set()


def hosting(**running: list[str]) -> tuple[Cloud, dict[str, HostView]]:
    """Three compute hosts, with the guests that run on each."""
    agents = Placement("compute-agent", QUORUM, CLOUD.hosts, (), ())
    found = {name: host(**{"compute-agent": member({"running": running.get(name, [])})}) for name in ("c1", "c2", "c3")}
    return replace(CLOUD, services={**CLOUD.services, "compute-agent": agents}), found


def test_guests_target_and_its_lost_parts() -> None:
    cloud, views = hosting(c2=["a", "b"], c3=["c"])
    assert resolve("guests", views, cloud) == ("c2",)
    assert lost_parts(named("compute-power-loss"), ("c2",), views, cloud) == {"member", "guests"}
    assert lost_parts(named("compute-power-loss"), ("c1",), views, cloud) == {"member"}, "it has no guests"
    everywhere = ("c1", "c2", "c3")
    assert "guests" not in lost_parts(named("compute-power-loss"), everywhere, views, cloud), "no host can take over"
    assert_rejected("guests", hosting()[1], cloud, "TARGET-UNRESOLVED", "guests")


@pytest.mark.parametrize(
    ("running", "outcome"),
    [
        ({"c1": ["a"], "c2": ["b"]}, "ok"),
        ({}, "ok"),
        ({"c1": ["a"], "c2": ["a", "b"]}, "fail"),
        ({"c3": ["a", "a"]}, "fail"),
    ],
)
def test_no_guest_may_have_two_processes(running: dict[str, list[str]], outcome: str) -> None:
    cloud, views = hosting(**running)
    evidence = Evidence(cloud, {}, views, {}, NO_API)
    look = catalogue()["one-process-a-guest"].look
    assert look(evidence)[0] == outcome
    unreachable = replace(evidence, views={**views, "c3": GONE})
    still_bad = outcome == "fail" and "c3" not in running
    assert look(unreachable)[0] == ("fail" if still_bad else "unknown")


@dataclass
class Reader:
    """A client host whose program prints a fixed result."""

    name: str
    output: Mapping[str, object] | None

    def argv(self, command: Sequence[str]) -> list[str]:
        if self.output is None:
            raise HostError(self.name, "is off")
        return [sys.executable, "-c", "import sys; sys.stdin.read(); print(sys.argv[1])", json.dumps(self.output)]


def test_acknowledged_blocks() -> None:
    cloud, views = stored()
    request = {"image": "i", "run": "00" * 16, "depth": 512}
    books = WriteLedger(probe="block-write", host="c1", request=request, entries=((0, 7, 7), (1, 7, 8)))
    good: Mapping[str, object] = {"looked": 2, "acked": 2, "bad": 0, "such": []}
    lost: Mapping[str, object] = {"looked": 2, "acked": 2, "bad": 1, "such": ["slot 0: holds 6"]}

    def look(*books: WriteLedger, **output: Mapping[str, object] | None) -> tuple[str, str]:
        fleet = {name: Reader(name, output.get(name)) for name in ("c1", "c2", "c3")}
        return catalogue()["acknowledged-blocks"].look(Evidence(cloud, fleet, views, {}, NO_API, books))

    all_good = "all 2 blocks written by c1 read back on"
    assert look(books, c1=lost, c2=good, c3=lost) == ("ok", f"{all_good} c2"), "not on the writer's host"
    assert look(books, c1=good) == ("ok", f"{all_good} c1"), "unless no other client responds"
    outcome, detail = look(books, c2=lost)
    assert outcome == "fail"
    assert all(value in detail for value in ("1 of 2", "c2", "slot 0: holds 6"))
    assert look(books)[0] == "unknown"
    assert look()[0] == "unknown"
    assert look(replace(books, entries=((0, -1, 3),)), c2=good)[0] == "unknown", "nothing acknowledged, nothing audited"


def test_service_members_as_targets() -> None:
    views = healthy_views(vip="c2", writer="c3")
    assert resolve("galera", views, CLOUD) == resolve("mariadb:one", views, CLOUD) == ("c1",)
    assert resolve("galera:primary", views, CLOUD) == resolve("mariadb:primary", views, CLOUD) == ("c3",)
    assert resolve("pacemaker:primary", views, CLOUD) == ("c2",)
    assert resolve("keystone:majority", views, CLOUD) == ("c1", "c2")
    assert_rejected("keystone:primary", views, CLOUD, "TARGET-NO-PRIMARY", "keystone")
    assert_rejected("glance", views, CLOUD, "TARGET-UNKNOWN", "glance")


def test_racks_and_feeds_as_targets() -> None:
    placed = [("r1", ("a",)), ("r1", ("a", "b")), ("r2", ("b",))]
    hosts = tuple(
        replace(host, rack=rack, feeds=feeds) for host, (rack, feeds) in zip(CLOUD.hosts, placed, strict=True)
    )
    cloud = replace(CLOUD, hosts=hosts)
    assert resolve("r1:all", healthy_views(), cloud) == ("c1", "c2")
    assert resolve("a:all", healthy_views(), cloud) == ("c1",), "the other one has a second feed"
    assert resolve("control:all", healthy_views(), cloud) == ("c1", "c2", "c3")


def test_a_controller_takes_its_broker_with_it() -> None:
    assert "broker" in lost_parts(named("power-loss"), ("c3",), healthy_views(), load("lab"))


def test_parts_lost_with_one_daemon() -> None:
    views = healthy_views(vip="c2", writer="c1")

    def lost(fault: str, target: str, host: str) -> set[str]:
        return {*lost_parts(named(fault).aimed(target), (host,), views, CLOUD)}

    assert lost("kill", "galera:primary", "c1") == {"writer", "member"}
    assert lost("freeze", "mariadb", "c1") == {"writer", "member", "hung"}
    assert lost("kill", "galera", "c3") == {"member"}
    assert lost("kill", "galera-member", "c1") == set(), "only a helper"
    assert lost("kill", "haproxy:primary", "c2") == lost("freeze", "haproxy", "c2") == {"balancer"}
    assert lost("kill", "haproxy", "c1") == set()
    assert lost("kill", "corosync", "c2") == {"vip", "member"}, "it is fenced"
    assert lost("kill", "keystone", "c2") == set()
    assert lost("freeze", "keystone", "c2") == {"hung"}
    assert lost("freeze", "rabbitmq", "c2") == {"broker"}
    assert lost("instance-kill", "guests", "g1") == {"qemu"}
    assert lost("kill", "nova-compute", "g1") == set()
    assert lost("freeze", "nova-compute", "g1") == {"hung"}


def test_invalid_targets_are_rejected_with_the_choices() -> None:
    assert_rejected("c9", healthy_views(), CLOUD, "TARGET-UNKNOWN", r"c9.*vip, writer, control, c1, c2, c3, .*service")
    assert "writer" in assert_rejected("writr", healthy_views(), CLOUD, "TARGET-UNKNOWN", "writr").remedy
    assert_rejected("vip", healthy_views(vip="nobody"), CLOUD, "TARGET-UNRESOLVED", "no host")
    two_writers = with_facts(healthy_views(), "c2", "galera", galera(writer="c2"))
    assert_rejected("writer", two_writers, CLOUD, "TARGET-UNRESOLVED", "c1 and c2")


def test_unhealthy_lists_each_problem() -> None:
    assert unhealthy(healthy_views(), CLOUD) == []
    broken = host(pacemaker=member(), galera=member(ok=False, seen="Joining\n"))
    views = {"c1": healthy_views()["c1"], "c2": broken, "c3": GONE}
    joining, missing, off = unhealthy(views, CLOUD)
    assert joining == "galera on c2: Joining"
    assert missing.startswith("keystone on c2: ")
    assert off.startswith("c3 ")
    assert off.endswith(": is off")
    del views["c3"]
    assert unhealthy(views, CLOUD) == [joining, missing, off.removesuffix(": is off")]


def test_in_short_summarises_several_problems() -> None:
    assert summarize_problems([]) == ""
    assert summarize_problems([HealthProblem("c2", "galera", "Joining")]) == "galera on c2: Joining"
    off = summarize_problems([HealthProblem("c3", "", "is off")])
    assert off.startswith("c3 ")
    assert off.endswith(": is off")
    found = [
        HealthProblem("c1", "galera", "down: (2013, ...)"),
        HealthProblem("c1", "nova", "500"),
        HealthProblem("c2", "galera", "down"),
    ]
    assert summarize_problems([*found, HealthProblem("c3", "", "is off")]) == "c3; galera on c1, c2; nova on c1"


def test_one_vip_holder() -> None:
    assert judge("one-vip-holder", healthy_views()).verdict == "ok"
    two = with_facts(healthy_views(), "c2", "pacemaker", {"vip": True})
    assert judge("one-vip-holder", two).verdict == "fail"
    assert judge("one-vip-holder", {**two, "c3": GONE}).verdict == "fail", "two holders fail, even with a host unknown"
    assert judge("one-vip-holder", healthy_views(vip="nobody")).verdict == "fail"
    for incomplete in (
        {**healthy_views(), "c3": GONE},
        with_facts(healthy_views(), "c3", "pacemaker", None),
        {"c1": healthy_views()["c1"]},
    ):
        assert judge("one-vip-holder", incomplete).verdict == "unknown"


@dataclass
class Kernel:
    """A host on which `ip` lists the VIP on these links."""

    name: str
    links: tuple[str, ...]

    def argv(self, command: Sequence[str]) -> list[str]:
        assert command[0] == "ip"
        return ["echo", json.dumps([{"ifname": link, "addr_info": [{"local": CLOUD.vip}]} for link in self.links])]


@pytest.mark.parametrize(
    ("seen", "links", "verdict", "detail"),
    [
        ("c1", ("lo", "management"), "fail", "c1 and c3 hold"),
        ("c1", ("lo",), "ok", "c1 holds"),
        ("nobody", ("lo", "management"), "ok", "c3 holds"),
        ("nobody", ("lo",), "fail", "no host"),
    ],
)
def test_the_kernel_is_queried_when_pacemaker_hangs(
    seen: str, links: tuple[str, ...], verdict: str, detail: str
) -> None:
    found = judge(
        "one-vip-holder", with_facts(healthy_views(vip=seen), "c3", "pacemaker", None), {"c3": Kernel("c3", links)}
    )
    assert found.verdict == verdict
    assert found.detail.startswith(detail)


def test_one_primary_component() -> None:
    name = "one-primary-component"
    assert judge(name, healthy_views()).verdict == "ok"
    split = with_facts(healthy_views(), "c3", "galera", galera(uuid="other"))
    assert judge(name, split).verdict == "fail"
    assert judge(name, {**split, "c1": GONE}).verdict == "fail"
    assert judge(name, with_facts(healthy_views(), "c3", "galera", galera(conf_id=4))).verdict == "fail"
    assert judge(name, with_facts(healthy_views(), "c3", "galera", galera(status="non-Primary"))).verdict == "fail"
    alone = {one: with_facts(healthy_views(), one, "galera", galera(size=2))[one] for one in ("c1", "c2", "c3")}
    assert judge(name, alone).verdict == "fail"
    assert judge(name, {**healthy_views(), "c3": GONE}).verdict == "unknown"
    assert judge(name, with_facts(healthy_views(), "c3", "galera", galera(status=None))).verdict == "unknown"


def test_acknowledged_writes(tmp_path: Path) -> None:
    audit = "acknowledged-writes"
    fleet = {name: Client(name, tmp_path / name) for name in ("c1", "c2", "c3")}
    whole = "write\ta\nwrite\tb\nvolume-write\tb\nwrite\tof-unknown-outcome\n"
    for one in fleet.values():
        one.ids.write_text(whole)
    both = {"write": ("a", "b"), "volume_write": ("b",)}
    found = judge(audit, healthy_views(), fleet, **both)
    assert found.verdict == "ok"
    assert all(value in found.detail for value in ("3 writes", "2 probes", "c1, c2, c3"))
    fleet["c2"].ids.write_text("write\ta\nvolume-write\tb\n")
    lost = judge(audit, healthy_views(), fleet, **both)
    assert lost.verdict == "fail"
    assert "1 of write on c2, such as b" in lost.detail, "another probe's row with that id does not count"
    fleet["c3"].ids.unlink()
    assert judge(audit, healthy_views(), fleet, **both).verdict == "fail", "a loss fails, even with a host unknown"
    fleet["c2"].ids.write_text(whole)
    incomplete = judge(audit, healthy_views(), fleet, **both)
    assert incomplete.verdict == "unknown"
    assert "c3" in incomplete.detail
    fleet["c3"].ids.write_text(whole)
    idle = judge(audit, healthy_views(), fleet, write=("a",), volume_write=())
    assert idle.verdict == "unknown", "nothing acknowledged is nothing audited"
    assert "volume-write" in idle.detail
    for one in fleet.values():
        one.ids.write_text("")
    assert judge(audit, healthy_views(), fleet).verdict == "unknown", "no probe wrote"


class Broken(Client):
    """A host on which the SQL client fails."""

    def argv(self, command: Sequence[str]) -> list[str]:
        return [sys.executable, "-c", "import sys; sys.exit('ERROR 2002: no socket')"]


def test_a_failing_sql_client_gives_unknown(tmp_path: Path) -> None:
    fleet = {name: Broken(name, tmp_path) for name in ("c1", "c2", "c3")}
    verdicts = audit_all(Evidence(CLOUD, fleet, healthy_views(), {"write": ("a",)}, NO_API), healthy_views)
    there = [name for name, audit in catalogue().items() if audit.service is None and name != "disk-mounted-once"]
    assert [verdict.name for verdict in verdicts] == there, "audits of absent services are skipped"
    assert {verdict.name: verdict.verdict for verdict in verdicts}["acknowledged-writes"] == "unknown"


def test_a_member_that_timed_out_is_rechecked(tmp_path: Path) -> None:
    fleet = {name: Broken(name, tmp_path) for name in ("c1", "c2", "c3")}
    late = Evidence(
        CLOUD, fleet, with_facts(healthy_views(), "c3", "galera", {"status": None, "error": "timed out"}), {}, NO_API
    )

    def seen(later: Views) -> Verdict:
        return next(each for each in audit_all(late, lambda: later) if each.name == "one-primary-component")

    assert seen(healthy_views()).verdict == "ok"
    still_late = seen(late.views)
    assert still_late.verdict == "unknown"
    assert still_late.detail.endswith("c3; c3: timed out")


def test_a_vip_that_moves_during_the_inspection_is_rechecked(tmp_path: Path) -> None:
    """A VIP that moves during an inspection is seen on two hosts. That false violation would end a campaign."""
    fleet = {name: Broken(name, tmp_path) for name in ("c1", "c2", "c3")}
    twice = Evidence(CLOUD, fleet, with_facts(healthy_views(), "c2", "pacemaker", {"vip": True}), {}, NO_API)
    for later, verdict in ((healthy_views(vip="c2"), "ok"), (twice.views, "fail"), ({}, "fail")):
        found = {each.name: each.verdict for each in audit_all(twice, lambda later=later: later)}
        assert found["one-vip-holder"] == verdict
