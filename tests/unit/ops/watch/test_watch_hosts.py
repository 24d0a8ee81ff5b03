"""When hosts are inspected, and the states that follow."""

import threading
import time

import pytest
import views
from test_watch_history import Clock

from fournines.deploy.inspect import ServiceView
from fournines.ops.watch.inspector import Inspection, Inspector
from fournines.ops.watch.page.topology import topology


def eventually(condition):
    ends = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < ends
        time.sleep(0.02)


def settled(inspector):
    inspector.latest()
    eventually(lambda: not inspector.running)
    return inspector.latest()


class Hosts:
    def __init__(self):
        self.calls, self.responding = [], threading.Event()
        self.responding.set()

    def __call__(self, names):
        self.calls.append(names)
        self.responding.wait(120)
        return {name: views.healthy_views()[name] for name in names}


def test_hosts_are_checked_on_demand_and_once_for_all_viewers():
    inspector = Inspector(views.cloud(), hosts := Hosts(), 60, clock := Clock())
    assert hosts.calls == []
    for _ in range(12):
        assert len(settled(inspector)) == 3
        clock.now += 5
    assert hosts.calls == [["c1"], ["c2"], ["c3"]]
    settled(inspector)
    assert len(hosts.calls) == 6


def test_a_hung_host_blocks_no_viewer_and_old_results_expire():
    inspector = Inspector(views.cloud(), hosts := Hosts(), 60, clock := Clock())
    settled(inspector)
    hosts.responding.clear()
    clock.now += 60
    assert len(inspector.latest()) == 3
    eventually(lambda: len(hosts.calls) == 4)
    clock.now += 600
    assert inspector.latest() == {}
    inspector.close()
    hosts.responding.set()
    assert list(settled(inspector)) == ["c1"]
    assert len(hosts.calls) == 4


def test_a_failure_on_this_machine_leaves_the_hosts_unknown():
    def denied(names):
        raise PermissionError("no key")

    found = topology(views.cloud(), settled(Inspector(views.cloud(), denied, 60)))
    assert {each.state for each in (*found.hosts, *found.services)} == {"unknown"}
    assert found.problems == {"not inspected: PermissionError: no key": ["c1", "c2", "c3"]}


@pytest.mark.parametrize(
    ("members", "state"),
    [
        ("ok ok ok", "healthy"),
        ("ok ok pending", "unknown"),
        ("ok ok gone", "degraded"),
        ("ok bad ok", "degraded"),
        ("bad pending pending", "degraded"),
        ("bad bad gone", "degraded"),
        ("gone gone gone", "unknown"),
        ("none none none", "unchecked"),
    ],
)
def test_the_state_of_a_service(members, state):
    kinds = {
        "ok": views.host(galera=views.member()),
        "bad": views.host(galera=views.member(ok=False)),
        "none": views.host(galera=ServiceView(None, None, "")),
        "gone": views.GONE,
    }
    found = {f"c{n}": Inspection(1, kinds[kind]) for n, kind in enumerate(members.split(), 1) if kind in kinds}
    assert {each.placement.name: each.state for each in topology(views.cloud(), found).services}["galera"] == state
