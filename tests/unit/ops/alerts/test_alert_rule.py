"""Which problems page, and when."""

from dataclasses import replace

from hypothesis import given, settings
from hypothesis import strategies as st

from fournines import codes
from fournines.cli.clouds import load
from fournines.ops.alerts import rule
from fournines.ops.alerts.tracker import Tracker
from fournines.services import StatusLine

CLOUD = load("lab")
HOSTS = st.sets(st.sampled_from([host.name for host in CLOUD.hosts]), max_size=3)
MEMBERS = [(name, host.name) for name, each in CLOUD.services.items() for host in each.hosts]


def problem(code, subject="", *hosts):
    return StatusLine(code, trouble=True, code=code, subject=subject, hosts=hosts)


def unhealthy(service, *hosts):
    return problem("SERVICE-UNHEALTHY", service, *hosts)


def loud(lines, down=(), drained=()):
    found = rule.alerts(CLOUD, lines, dict.fromkeys(down, ""), drained)
    return {f"{it.severity} {it.subject or it.code} {it.host}".strip() for it in found if not it.cause}


def test_a_dead_host_is_one_page_and_none_in_maintenance():
    lines = [problem("CEPH-HEALTH-CHECK", check) for check in ("OSD_DOWN", "MON_DOWN", "PG_DEGRADED")]
    assert loud(lines, ["s1"]) == {"page HOST-UNREACHABLE s1"}
    assert loud(lines, ["s1"], ["s1"]) == set()
    assert "ticket OSD_DOWN" in loud(lines, ["c1"])


def test_the_survivors_count_of_votes_is_no_page_and_hides_none():
    def votes(quorate, *hosts):
        return replace(unhealthy("corosync", *hosts), text=f"corosync is not healthy: quorate {quorate}, votes 2")

    survivors = votes("Yes", "c1", "c3")
    assert loud([survivors], ["c2"]) == {"page HOST-UNREACHABLE c2"}
    assert loud([survivors], ["c2"], ["c2"]) == set()
    assert loud([survivors, votes("", "c2")]) == {"page corosync c2"}
    assert loud([survivors]) == {"page corosync c1", "page corosync c3"}
    assert loud([survivors, unhealthy("pacemaker", "c1")], ["c2"], ["c2"]) == {"page pacemaker c1"}
    assert loud([votes("No", "c1")], ["c2"], ["c2"]) == {"page corosync c1"}


def test_a_second_fault_is_not_hidden_by_the_first():
    lines = [unhealthy("keystone", "c1", "c2"), problem("CEPH-HEALTH-CHECK", "OSD_NEARFULL")]
    lines.append(problem("INSTANCE-HA-FENCE-FAILED", "instance-ha", "g1"))
    assert loud(lines, drained=["c1", "s1", "g1"]) == {"page keystone c2", "ticket OSD_NEARFULL", "page instance-ha"}


def test_a_lost_service_inhibits_those_that_need_it():
    lines = [unhealthy(name, "c1", "c2", "c3") for name in ("galera", "keystone", "nova")]
    lines += [problem("SERVICE-NO-QUORUM", "galera"), unhealthy("etcd", "c2")]
    assert loud(lines) == {"page galera", "page etcd c2"}


@settings(derandomize=True, deadline=None, max_examples=50)
@given(st.sets(st.sampled_from(MEMBERS), max_size=30), HOSTS, HOSTS)
def test_every_problem_is_an_alert_and_one_on_a_host_in_service_pages(failed, down, drained):
    found = rule.alerts(CLOUD, [unhealthy(*each) for each in failed], dict.fromkeys(down, ""), drained)
    assert {(it.subject, it.host) for it in found if it.subject} == failed
    assert all((it.severity == "none") == bool(it.cause) for it in found)
    assert any(it.severity == "page" for it in found) == bool(({host for _, host in failed} | down) - drained)


def test_the_rule_names_only_codes_that_exist():
    named = {*rule.OUTAGES, *rule._TICKETS, *rule._OF_EACH_HOST}
    assert {code for code in named if "-" in code} <= {*codes.catalogue()}


def rounds(*steps):
    tracker = Tracker()
    for began, lines, silent in steps:
        tracker.update(CLOUD, lines, silent=silent, drained=(), during=(began, began + 5), pending_s=15)
        yield {each.code for each in tracker.firing if not each.cause}


def test_a_problem_fires_once_a_later_round_confirms_it():
    bad = [unhealthy("nova", "c1")]
    seen = rounds((0, bad, {}), (10, bad, {}), (20, bad, {}), (30, [], {}), (60, bad, {}))
    assert [*map(bool, seen)] == [False, False, True, False, False]


def test_a_returning_host_keeps_its_alert_but_not_for_ever():
    bad = [unhealthy("nova", "c1")]
    seen = [*rounds((20, [], {"c1": 0}), (100, bad, {}), (700, bad, {}), (730, bad, {}))]
    assert (seen[0], seen[1], seen[3]) == ({"HOST-UNREACHABLE"}, {"HOST-UNREACHABLE"}, {"SERVICE-UNHEALTHY"})
