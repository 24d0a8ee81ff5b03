"""Drills and quorum in a cloud with two controllers."""

from pathlib import Path

import pytest
from edited_cloud import edited
from views import host, member

from fournines.clients.probes import catalogue as probes
from fournines.drills import audits, minority
from fournines.drills.audits.disk_mounted_once import judge
from fournines.drills.bounds import bound
from fournines.drills.host_probes import assign_hosts
from fournines.drills.impact import parts_on
from fournines.ops.maintain.plan import majorities

PAIR = Path(__file__).parents[3] / "clouds/pair.yaml"
VOTED = ("services.corosync={tie_breaker: s3}", "services.galera={tie_breaker: s3}")


@pytest.mark.parametrize(
    ("periods", "expected"),
    [
        ({"c1": [[10, 50]], "c2": [[60, 90]]}, ("ok", "on c1, 10.0 s later on c2")),
        ({"c1": [[10, 50]], "c2": [[48, 90]]}, ("fail", "mounted on c1 and c2 at once for 2.0 s")),
        ({"c1": [[10, 90]], "c2": [[40, 41]]}, ("fail", "mounted on c1 and c2 at once for 1.0 s")),
        ({"c1": [[10, 90]], "c2": [[12, 15]]}, ("ok", "on c1")),
        ({"c1": [[1, 5]], "c2": []}, ("unknown", "no host recorded a mount")),
    ],
)
def test_mounts_during_the_drill_must_not_overlap(periods, expected):
    assert judge(periods, since=20) == expected


def test_the_audits_follow_the_strategy():
    def applied(*changes):
        return {name for name, audit in audits.catalogue().items() if audit.applies(edited(*changes, file=PAIR))}

    assert applied(*VOTED) - applied() == {"one-primary-component", "tables-equal"}
    assert "disk-mounted-once" in applied()


def test_only_the_active_host_costs_a_takeover():
    cloud = edited(file=PAIR)
    views = {
        "c1": host(pacemaker=member({"vip": False, "runs": ["keystone", "mariadb"]}), galera=member({"writer": "c1"})),
        "c2": host(pacemaker=member({"vip": False, "runs": ["keystone"]}), galera=member({"writer": "c1"})),
    }
    bounds = [bound(cloud.timers, parts_on((name,), views, cloud), probes()["write"], 0) for name in ("c1", "c2")]
    assert bounds == [cloud.timers.disk_failover() + cloud.timers.connect, 0]


def test_no_probe_runs_on_the_controller_that_may_be_fenced_instead():
    cloud = edited(file=PAIR)
    assigned, _ = assign_hosts([probes()["block-write"]], cloud, {it.name: it.name for it in cloud.hosts}, ["c2"], 1)
    assert [each.host for each in assigned] == ["g1"]


def test_a_tie_breaker_leaves_one_controller_in_the_majority():
    assert minority.trials("together", ["c1"], edited(file=PAIR)) == {}
    assert {*minority.trials("together", ["c1"], edited(*VOTED, file=PAIR))} == {("galera", "c1"), ("pacemaker", "c1")}


@pytest.mark.parametrize(("changes", "qnetd", "lost"), [((), False, 0), (VOTED[:1], True, 0), (VOTED[:1], False, 1)])
def test_one_controller_may_leave_while_the_other_keeps_quorum(changes, qnetd, lost):
    views = {name: host(pacemaker=member({"quorate": True, "online": ["c1", "c2"]})) for name in ("c1", "c2")}
    views["s3"] = host(**{"corosync-qnetd": member(ok=qnetd)})
    assert len(majorities(edited(*changes, file=PAIR), views, "c1")) == lost
