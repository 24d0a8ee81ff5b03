"""What `nines status` and the alerts say when hosts or checks time out, and when a job fails."""

from __future__ import annotations

import io
import json

import pytest
from rich.console import Console

from fournines.cli.clouds import load
from fournines.deploy.gather import CheckResult
from fournines.deploy.inspect import HostView, view_of
from fournines.ops import status, status_table
from fournines.ops.alerts.rule import alerts
from fournines.ops.maintain.plan import majorities
from fournines.services import inspection
from fournines.state import State

CLOUD = load("lab")
CONTROL = ("c1", "c2", "c3")
GONE = HostView(False, "timed out after 30 s", {})
TIMED_OUT = CheckResult(False, "timed out after 30 s", 30)
FALSE_CLAIMS = {"VIP-NOT-ACTIVE", "SERVICE-NO-QUORUM", "GALERA-AWAITS-MEMBER", "NOVA-CELL-DOWN", "HOST-DEGRADED"}
FACTS = {
    "galera": {"status": "Primary", "uuid": "u", "conf_id": 3, "ready": True},
    "rabbitmq": {"running": CONTROL},
    "etcd": {"leader": "c2"},
    "ceph": {"quorum": ["s1", "s2", "s3"], "health": "HEALTH_OK"},
}


def passed(value) -> CheckResult:
    return CheckResult(True, json.dumps(value), 0.1)


def results(name: str) -> dict[str, CheckResult]:
    """Those of a healthy host's real checks. c2 holds the VIP."""
    facts = FACTS | {"pacemaker": {"vip": name == "c2", "quorate": True, "online": CONTROL}}
    keys = [key for key in inspection.checks(CLOUD, CLOUD.host(name)) if not key.startswith("certificate ")]
    return {key: passed([] if key == "host" else facts.get(key.removeprefix("facts "), {})) for key in keys}


HEALTHY = {host.name: results(host.name) for host in CLOUD.hosts}


def views(hosts=(), changed=None) -> dict[str, HostView]:
    """`changed`: the results that differ on `hosts`; None if these do not respond."""
    found = {name: view_of(CLOUD, CLOUD.host(name), seen, 0) for name, seen in HEALTHY.items()}
    for name in hosts:
        found[name] = GONE if changed is None else view_of(CLOUD, CLOUD.host(name), HEALTHY[name] | changed, 0)
    return found


def of(seen, off=(), cloud=CLOUD):
    return status.of(cloud, State(cloud.name), {name: "off" if name in off else "on" for name in seen}, seen)


def problems(found) -> set[str]:
    return {line["code"] for line in found["lines"] if line["problem"]}


def loud(seen) -> set[tuple[str, str, str]]:
    down = {name: view.why for name, view in seen.items() if not view.reachable}
    found = alerts(CLOUD, status.lines(CLOUD, State("lab").vault(), seen), down, ())
    return {(each.severity, each.code, each.subject or each.host) for each in found if not each.cause}


def test_all_checks_pass():
    assert of(views())["problems"] == []


@pytest.mark.parametrize("slow", [("c2", "c3"), CONTROL], ids=len)
def test_controllers_that_do_not_respond_are_unknown_and_page(slow):
    found = of(seen := views(slow))
    assert problems(found) == {"VIP-UNKNOWN", "SERVICE-QUORUM-UNKNOWN", "HOST-UNREACHABLE"}
    assert (found["vip"]["holders"], found["vip"]["unknown"]) == ([], [*slow])
    assert (found["quorum"]["galera"]["ok"], found["quorum"]["galera"]["unknown"]) == (None, [*slow])
    assert {("page", "SERVICE-QUORUM-UNKNOWN", "galera"), ("page", "VIP-UNKNOWN", CLOUD.vip)} <= loud(seen)
    console = Console(record=True, width=200, file=io.StringIO())
    status_table.draw(found, console)
    (row,) = (line.split() for line in console.export_text().splitlines() if line.startswith("VIP "))
    assert row.count("?") == len(slow)


def test_controllers_that_are_off_are_known_to_be_down():
    found = of(views(CONTROL), off=CONTROL)
    assert problems(found) == {"VIP-NOT-ACTIVE", "SERVICE-NO-QUORUM", "HOST-POWERED-OFF"}
    assert found["quorum"]["galera"]["ok"] is False


def test_when_all_checks_time_out_nothing_is_called_down():
    found = of(seen := views(CONTROL, dict.fromkeys(HEALTHY["c1"], TIMED_OUT)))
    assert problems(found) == {"VIP-UNKNOWN", "SERVICE-QUORUM-UNKNOWN", "HOST-STATE-UNKNOWN", "SERVICE-STATE-UNKNOWN"}
    keystone = found["hosts"]["c1"]["services"]["keystone"]
    assert (keystone["ok"], keystone["unknown"]) == (None, True)
    assert {severity for severity, _, _ in loud(seen)} == {"page"}


def test_one_hung_daemon_is_still_unhealthy():
    assert loud(views(["c1"], {"health keystone": TIMED_OUT})) == {("page", "SERVICE-UNHEALTHY", "keystone")}


@pytest.mark.parametrize(
    ("hosts", "result"), [(["c1"], TIMED_OUT), (CONTROL, CheckResult(False, "ERROR 1146", 0.1))], ids=["slow", "all"]
)
def test_facts_that_cannot_be_read_do_not_pass_for_health(hosts, result):
    found = of(seen := views(hosts, {"facts nova": result}))
    assert (found["ok"], problems(found)) == (False, {"SERVICE-STATE-UNKNOWN"})
    assert loud(seen) == {("ticket", "SERVICE-STATE-UNKNOWN", "nova")}


def test_nines_lost_is_advised_only_if_the_others_said_that_they_wait():
    def with_galera(facts):
        return problems(of(views(["c1", "c2"], {"facts galera": passed(facts)}) | {"c3": GONE}))

    assert not with_galera({"status": None, "error": "mariadb timed out after 4 seconds"}) & FALSE_CLAIMS
    assert {"GALERA-AWAITS-MEMBER", "SERVICE-NO-QUORUM"} <= with_galera({"status": "non-Primary"})


def test_a_cell_is_down_only_if_its_controllers_are_known_to_be():
    cloud = load("cells")
    seen = {host.name: GONE for host in cloud.hosts}
    assert problems(of(seen, cloud=cloud)) & {*FALSE_CLAIMS, "NOVA-CELL-UNKNOWN"} == {"NOVA-CELL-UNKNOWN"}
    assert "NOVA-CELL-DOWN" in problems(of(seen, off=seen, cloud=cloud))


def test_a_member_whose_check_times_out_may_be_the_vote_that_keeps_quorum():
    two = passed({"running": ["c1", "c2"]})
    seen = views(["c1", "c2"], {"facts rabbitmq": two}) | {"c3": GONE}
    seen["c1"] = views(["c1"], {"facts rabbitmq": two, "health rabbitmq": TIMED_OUT})["c1"]
    assert any(line.startswith("rabbitmq") for line in majorities(CLOUD, seen, "c1"))


@pytest.mark.parametrize(("job", "severity"), [("fournines-offsite", "ticket"), ("keystone-fernet", "page")])
def test_a_failed_job_is_one_line_with_its_reason_and_degrades_no_host(job, severity):
    reason = "the store https://s3.example/backups is unreachable"
    found = of(seen := views(CONTROL, {"host": passed([f"the last run of {job}.service failed: {reason}"])}))
    assert found["problems"] == [f"the job {job} failed on c1, c2, c3: {reason}"]
    assert found["hosts"]["c1"]["host_problems"] == []
    assert loud(seen) == {(severity, "JOB-FAILED", job)}
