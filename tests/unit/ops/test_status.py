"""`nines status` for recorded inspection results."""

from __future__ import annotations

import io
import json
import re
import threading
import time
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from public_vips import ON_PUBLIC, VIP, VIP6, lab_with
from rich.console import Console

from fournines.cli.clouds import load
from fournines.deploy.gather import CheckResult
from fournines.deploy.inspect import HostView, ServiceView
from fournines.errors import HostError
from fournines.hosts import Fleet
from fournines.model.cloud import Cloud
from fournines.ops import certs, status, status_table
from fournines.services import StatusLine
from fournines.state import State

PACEMAKER = {"vip": False, "quorate": True, "online": ["c1", "c2", "c3"]}
GALERA = {"status": "Primary", "uuid": "u", "conf_id": 3, "size": 3, "state": "Synced", "ready": True, "writer": "c1"}
ETCD = {"members": ["c1", "c2", "c3"], "leader": "c2", "term": 2, "megabytes": 0.1, "errors": []}
CEPH = {
    "state": "peon",
    "leader": "s1",
    "quorum": ["s1", "s2", "s3"],
    "health": "HEALTH_OK",
    "warnings": [],
    "pgs": {"active+clean": 25},
    "bytes": 48 << 30,
    "used": 2 << 30,
    "fits": None,
    "clients": {"client.4217": "client.cinder"},
}
CONTROL, STORAGE, OTHERS = ("c1", "c2", "c3"), ("s1", "s2", "s3"), ("n1", "n2", "g1", "g2")
HOSTS = (*CONTROL, *STORAGE, *OTHERS)
RABBITMQ = {"running": ["c1", "c2", "c3"], "partitions": []}


@pytest.fixture(scope="module")
def cloud() -> Cloud:
    return load("lab")


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> State:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("lab")


def member(facts: Mapping[str, Any] | None = None, ok: bool = True, seen: str = "") -> ServiceView:
    return ServiceView(CheckResult(ok, seen, 0.1), facts, "")


def healthy(name: str) -> HostView:
    if name in STORAGE:
        return storage()
    if name in OTHERS:
        return HostView(True, "", {"openvswitch": member(), "neutron-openvswitch": member()})
    services = {
        "pacemaker": member(PACEMAKER | {"vip": name == "c2"}),
        "galera": member(GALERA),
        "rabbitmq": member(RABBITMQ),
        "etcd": member(ETCD),
        "haproxy-local": member({"galera": 1, "etcd": 3}),
        "memcached": ServiceView(None, None, ""),
        "keystone": member(),
    }
    return HostView(True, "", services)


def storage(slow: tuple[dict[str, Any], ...] = (), **ceph: Any) -> HostView:
    osds = member({"up": [0, 1], "down": [], "slow": list(slow)})
    return HostView(True, "", {"ceph": member(CEPH | ceph), "ceph-mgr": member(), "ceph-osd": osds})


GONE = HostView(False, "timed out after 10 s", {})


def views(**others: HostView) -> dict[str, HostView]:
    return {name: others.get(name, healthy(name)) for name in HOSTS}


def drawn(found: Mapping[str, Any], width: int = 80) -> str:
    console = Console(record=True, width=width, file=io.StringIO(), highlight=False)
    status_table.draw(found, console)
    return console.export_text()


def of(cloud: Cloud, state: State, seen: dict[str, HostView], off: str = "") -> dict[str, Any]:
    seen = {name: seen.get(name, healthy(name)) for name in HOSTS}
    return status.of(cloud, state, {name: "off" if name == off else "on" for name in seen}, seen)


def assert_problems(found: Mapping[str, Any], *expected: tuple[str | None, ...]) -> None:
    """Exactly these problems, each as (code, *values in its text). The code is None where another package owns it."""
    lines = [line for line in found["lines"] if line["problem"]]
    assert [line["text"] for line in lines] == found["problems"]
    assert len(lines) == len(expected), lines
    for line, (code, *values) in zip(lines, expected, strict=True):
        assert code in (None, line["code"]), line
        assert all(value in line["text"] for value in values), line


def test_lines_have_every_problem_and_remark_with_its_code(
    cloud: Cloud, state: State, monkeypatch: pytest.MonkeyPatch
) -> None:
    remarks = [
        StatusLine("a note", code="A-NOTE"),
        StatusLine("[red]bad", True, "A-PROBLEM"),
        StatusLine("uncoded", True),
    ]
    monkeypatch.setattr(status, "_service_status", lambda *_: remarks)
    monkeypatch.setattr(status, "clock_skew_errors", lambda _: [HostError("g1", "skew", code="A-CLOCK")])
    found = of(cloud, state, views(g2=GONE), off="g2")
    assert found["lines"] == [
        {"code": "HOST-POWERED-OFF", "text": "g2 is powered off", "problem": True},
        {"code": "A-CLOCK", "text": "g1: skew", "problem": True},
        {"code": "A-PROBLEM", "text": "[red]bad", "problem": True},
        {"code": "", "text": "uncoded", "problem": True},
        {"code": "A-NOTE", "text": "a note", "problem": False},
    ]
    assert found["problems"] + found["remarks"] == [line["text"] for line in found["lines"]]
    printed = drawn(found).splitlines()
    assert "a note" in printed
    assert printed[-1].startswith("lab has 4 problems")
    assert drawn(found, width=30).splitlines()[:2] == ["g2 is powered off", "  [HOST-POWERED-OFF]"]
    assert printed[:4] == [
        "g2 is powered off [HOST-POWERED-OFF]",
        "g1: skew [A-CLOCK]",
        "[red]bad [A-PROBLEM]",
        "uncoded",
    ]


def test_a_healthy_cloud(cloud: Cloud, state: State) -> None:
    state.clouds_yaml.write_text("")
    found = of(cloud, state, views())
    assert (found["ok"], found["problems"]) == (True, [])
    assert found["vip"] == {"address": "10.71.0.10", "holders": ["c2"], "unknown": []}
    assert found["clouds_yaml"] == str(state.clouds_yaml)
    assert {name: (each["ok"], each["members"]) for name, each in found["quorum"].items()} == {
        "pacemaker": (True, 3),
        "galera": (True, 3),
        "rabbitmq": (True, 3),
        "etcd": (True, 3),
        "ceph": (True, 3),
    }
    assert found["hosts"]["c1"]["power"] == "on"
    assert found["hosts"]["c1"]["services"]["memcached"]["ok"] is None
    assert found["hosts"]["c1"]["bmc"].endswith("/redfish/v1/Systems/c1")
    assert json.loads(json.dumps(found)) == found
    text = drawn(found)
    assert max(len(line) for line in text.splitlines() if "OS_CLIENT_CONFIG_FILE" not in line) <= 80
    assert text.splitlines()[-1] == "lab is healthy."
    assert found["quorum"]["galera"]["detail"] in " ".join(text.split())


def test_one_host_without_power_leaves_quorum(cloud: Cloud, state: State) -> None:
    two = ["c1", "c2"]
    left = {
        name: HostView(
            True,
            "",
            {
                "pacemaker": member(PACEMAKER | {"online": two, "vip": name == "c2"}),
                "galera": member(GALERA),
                "rabbitmq": member(RABBITMQ | {"running": two}),
                "etcd": member(ETCD),
            },
        )
        for name in two
    }
    found = of(cloud, state, views(c3=GONE, **left), off="c3")
    assert_problems(found, ("HOST-POWERED-OFF", "c3"))
    assert not found["ok"]
    assert [each["ok"] for each in found["quorum"].values()] == [True] * 5
    assert "[HOST-POWERED-OFF]" in drawn(found)


def test_bmcs_and_hosts_are_queried_concurrently(cloud: Cloud, state: State, monkeypatch: pytest.MonkeyPatch) -> None:
    """In a dead rack, each takes half a minute to time out."""
    queried = threading.Event()

    class Dead:
        name = "c1"

        def argv(self, command):
            return ["false"]

        def power(self) -> str:
            queried.set()
            raise HostError("c1", "its BMC is unreachable")

        power_on = power_off = power

    def inspected(cloud: Cloud, fleet: Fleet) -> dict[str, HostView]:
        assert queried.wait(20)
        return views(c1=GONE)

    monkeypatch.setattr(status, "inspect", inspected)
    fleet: Any = dict.fromkeys(HOSTS, Dead())
    assert_problems(status.look(cloud, state, fleet), ("HOST-UNREACHABLE", "c1", "BMC", GONE.why))


@pytest.mark.parametrize(
    ("holding", "problem"), [((), ("VIP-NOT-ACTIVE",)), (("c1", "c3"), ("VIP-DUPLICATE", "c1", "c3"))]
)
def test_the_vip_is_on_one_host(cloud: Cloud, state: State, holding: tuple[str, ...], problem: tuple[str, ...]) -> None:
    seen = {
        name: HostView(
            True, "", dict(healthy(name).services) | {"pacemaker": member(PACEMAKER | {"vip": name in holding})}
        )
        for name in ("c1", "c2", "c3")
    }
    assert_problems(of(cloud, state, seen), (*problem, "10.71.0.10"))


@pytest.mark.parametrize(
    ("service", "facts"),
    [
        ("pacemaker", {"vip": False, "quorate": False, "online": ["c1"]}),
        ("galera", GALERA | {"status": "non-Primary"}),
        ("galera", {"error": "cannot connect"}),
        ("rabbitmq", {"running": ["c1"], "partitions": []}),
        ("rabbitmq", {"running": [], "partitions": []}),
        ("etcd", ETCD | {"leader": None, "errors": ["etcdserver: no leader"]}),
    ],
)
def test_lost_quorum(cloud: Cloud, state: State, service: str, facts: dict[str, Any]) -> None:
    seen = {
        name: HostView(True, "", dict(healthy(name).services) | {service: member(facts)}) for name in ("c1", "c2", "c3")
    }
    found = of(cloud, state, seen)
    assert not found["ok"]
    assert not found["quorum"][service]["ok"]
    assert [line["text"].split()[0] for line in found["lines"] if line["code"] == "SERVICE-NO-QUORUM"] == [service]


def test_two_primary_components_are_no_quorum(cloud: Cloud, state: State) -> None:
    alone = HostView(True, "", dict(healthy("c3").services) | {"galera": member(GALERA | {"uuid": "another"})})
    galera = of(cloud, state, views(c3=alone))["quorum"]["galera"]
    assert not galera["ok"]
    assert "2 primary" in galera["detail"].lower()


def test_a_local_proxy_without_a_backend(cloud: Cloud, state: State) -> None:
    cut = HostView(True, "", dict(healthy("c1").services) | {"haproxy-local": member({"galera": 0, "etcd": 2})})
    assert_problems(of(cloud, state, views(c1=cut)), ("SERVICE-NO-BACKEND", "c1", "galera"))


def test_an_unhealthy_service_is_shown_with_its_checks_output(cloud: Cloud, state: State) -> None:
    unhealthy = HostView(
        True, "", dict(healthy("c1").services) | {"keystone": member(ok=False, seen="status 503\nbad")}
    )
    found = of(cloud, state, views(c1=unhealthy))
    assert_problems(found, ("SERVICE-UNHEALTHY", "keystone on c1", "status 503 bad"))
    assert "NOT HEALTHY" in drawn(found, width=150)
    assert "keystone" in drawn(found)


def test_a_traceback_is_reduced_to_its_last_line(cloud: Cloud, state: State) -> None:
    traceback = 'Traceback (most recent call last):\n  File "x", line 1\nTimeoutExpired: crm_mon timed out after 8 s\n'
    hung = HostView(True, "", dict(healthy("c1").services) | {"keystone": member(ok=False, seen=traceback)})
    found = of(cloud, state, views(c1=hung))
    assert_problems(found, ("SERVICE-UNHEALTHY", "keystone on c1", ": TimeoutExpired: crm_mon timed out after 8 s"))
    assert "File" not in found["problems"][0]


def test_host_problems_are_shown_although_all_daemons_are_healthy(cloud: Cloud, state: State) -> None:
    degraded = replace(healthy("c2"), host_problems=("/ is not writable: Read-only file system",))
    found = of(cloud, state, views(c2=degraded, g1=replace(healthy("g1"), clock_off=-31.0), g2=GONE))
    assert_problems(
        found,
        ("HOST-DEGRADED", "c2", degraded.host_problems[0]),
        ("HOST-UNREACHABLE", "g2", GONE.why),
        (None, "g1", "31 s behind"),
    )
    assert "BMC" not in found["problems"][1]


def test_ceph_capacity_and_slow_clients(cloud: Cloud, state: State) -> None:
    found = of(cloud, state, views())
    health, capacity = found["remarks"]
    assert re.search(r"HEALTH_OK.* 25 active\+clean", health)
    assert re.search(r"2\.0 of 48\.0 GiB.*spare", capacity)
    waits = {"client": "client.4217", "address": "10.71.2.12", "seconds": 31.4, "what": "osd_op(...)"}
    unhealthy = storage((waits,), health="HEALTH_WARN", warnings=["OSD_DOWN: 1 osds down"], fits=False)
    found = of(cloud, state, views(s1=unhealthy))
    assert_problems(
        found,
        (None, "OSD_DOWN: 1 osds down"),
        (None, "2.0 of 48.0 GiB", "disks"),
        (None, "client.cinder", "c2", " 1 ", "31 s"),
    )
    text = drawn(found)
    assert max(len(line) for line in text.splitlines() if not line.startswith("ceph: ")) <= 80


def test_a_read_only_database_is_a_problem(cloud: Cloud, state: State) -> None:
    """The member is Synced, yet every write request fails."""
    facts = GALERA | {"refuses": ["read_only=ON"]}
    locked = HostView(True, "", dict(healthy("c1").services) | {"galera": member(facts)})
    assert_problems(of(cloud, state, views(c1=locked)), (None, "c1", "read_only=ON", "SET GLOBAL read_only = OFF"))


def test_unknown_ceph_health_is_a_problem(cloud: Cloud, state: State) -> None:
    """A mon reports its own state even when the cluster does not respond."""
    no_cluster = storage(health=None, error="TimedOut: error connecting to the cluster")
    found = of(cloud, state, views(**dict.fromkeys(STORAGE, no_cluster)))
    assert_problems(found, (None, "ceph", "TimedOut: error connecting to the cluster"))


def test_many_hosts_get_a_row_each(cloud: Cloud, state: State) -> None:
    found = of(cloud, state, views())
    found["hosts"] = {f"compute{number}": found["hosts"]["c1"] for number in range(30)}
    text = drawn(found)
    assert "compute29" in text
    assert max(len(line) for line in text.splitlines() if "OS_CLIENT_CONFIG_FILE" not in line) <= 80


def test_nothing_is_reachable(cloud: Cloud, state: State) -> None:
    found = of(cloud, state, dict.fromkeys(HOSTS, GONE))
    assert not found["ok"]
    codes = [line["code"] for line in found["lines"]]
    assert codes[: 6 + len(HOSTS)] == [
        "VIP-UNKNOWN",
        *["SERVICE-QUORUM-UNKNOWN"] * 5,
        *["HOST-UNREACHABLE"] * len(HOSTS),
    ]
    assert "0 of 3" in found["quorum"]["galera"]["detail"]
    assert found["clouds_yaml"] is None
    drawn(found)


def served(state: State, *names: str) -> dict[str, CheckResult]:
    """The certificate checks of a host that serves the vault's certificates."""
    held = state.vault().certificates()
    return {
        name: CheckResult(
            True,
            json.dumps(
                {
                    "not_after": held[name].not_valid_after_utc.timestamp(),
                    "serial": f"{held[name].serial_number:X}",
                }
            ),
            0.1,
        )
        for name in names
    }


def serving(state: State, **others: dict[str, CheckResult]) -> dict[str, HostView]:
    """Healthy controllers that serve the vault's newly issued certificates."""
    vault = state.vault()
    names = ["api", *(f"{service}-{host}" for service in ("galera", "rabbitmq") for host in ("c1", "c2", "c3"))]
    for name in names:
        vault.certificate(name, [name])
    return {
        host: replace(
            healthy(host),
            certificates=served(state, "api", f"galera-{host}", f"rabbitmq-{host}") | others.get(host, {}),
        )
        for host in ("c1", "c2", "c3")
    }


def test_certificates_are_listed_with_the_days_they_have_left(cloud: Cloud, state: State) -> None:
    found = of(cloud, state, serving(state))
    assert found["problems"] == []
    listed = found["certificates"]
    assert list(listed)[:5] == ["ca", "api", "console-proxy", "etcd-c1", "etcd-c2"]
    assert listed["api"]["hosts"] == ["c1", "c2", "c3"]
    assert listed["galera-c2"]["hosts"] == ["c2"]
    assert (listed["api"]["days_left"], listed["ca"]["days_left"]) == (396, 3649)
    assert json.loads(json.dumps(found)) == found
    assert re.search(r"certificates: 8, api .* 396 days", drawn(found))


def test_an_expiring_certificate_is_a_problem(cloud: Cloud, state: State) -> None:
    soon = json.dumps({"not_after": time.time() + 10.5 * 86400, "serial": "1"})
    found = of(cloud, state, serving(state, c2={"galera-c2": CheckResult(True, soon, 0.1)}))
    assert found["certificates"]["galera-c2"]["days_left"] == 10, "the served certificate counts, not the vault's"
    assert_problems(
        found,
        ("CERT-MISMATCH", "galera-c2", "on c2", "nines apply"),
        ("CERT-EXPIRING", "galera-c2", "10 days", "nines certs rotate"),
    )
    assert found["certificates"]["galera-c2"]["problems"] == found["problems"]


def unhealthy_broker(seen: dict[str, HostView]) -> dict[str, HostView]:
    services = dict(seen["c3"].services) | {"rabbitmq": member(RABBITMQ, ok=False, seen="refused")}
    return seen | {"c3": replace(seen["c3"], services=services)}


def test_a_missing_certificate_is_a_problem_only_for_a_healthy_service(cloud: Cloud, state: State) -> None:
    seen = serving(state, c3={"rabbitmq-c3": CheckResult(False, "timed out", 0.1)})
    assert_problems(of(cloud, state, seen), ("CERT-NOT-SERVED", "rabbitmq-c3", "timed out"))
    assert_problems(of(cloud, state, unhealthy_broker(seen)), ("SERVICE-UNHEALTHY", "rabbitmq on c3", "refused"))


@pytest.mark.parametrize(
    ("why", "remedy"), [("certificate has expired", ": nines certs rotate"), ("certificate is not yet valid", "")]
)
def test_a_failed_verification_is_a_problem_also_for_an_unhealthy_service(
    cloud: Cloud, state: State, why: str, remedy: str
) -> None:
    output = f"[SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed: {why} (_ssl.c:1029)"
    found = of(cloud, state, unhealthy_broker(serving(state, c3={"rabbitmq-c3": CheckResult(False, output, 0.1)})))
    assert_problems(found, ("SERVICE-UNHEALTHY", "rabbitmq"), ("CERT-VERIFY-FAILED", "rabbitmq-c3", "on c3"))
    assert found["problems"][1].endswith(f"({why}){remedy}")
    assert "certificates: 8, 1 failing" in drawn(found)
    listed = [line.split() for line in certs.text(found["certificates"], ()).splitlines()]
    assert ["rabbitmq-c3", "refused", "c3"] in listed, "the vault's days do not apply to the served one"


def with_member(name: str, service: str, view: ServiceView) -> HostView:
    return HostView(True, "", {**healthy(name).services, service: view})


def test_facts_that_time_out_are_no_lost_quorum_or_vip(cloud: Cloud, state: State) -> None:
    late = replace(member(), facts_timed_out=True)
    assert_problems(of(cloud, state, {name: with_member(name, "etcd", late) for name in CONTROL}))
    hung = replace(member(ok=False, seen="timed out after 30 s"), facts_timed_out=True)
    found = of(cloud, state, {"c2": with_member("c2", "pacemaker", hung)})
    assert_problems(found, ("VIP-UNKNOWN", "c2"), ("SERVICE-UNHEALTHY", "c2"))


def test_each_public_vip_needs_one_holder(state: State, tmp_path: Path) -> None:
    holds = member(PACEMAKER | {"public_vips": [VIP]})
    found = of(
        lab_with(tmp_path, *ON_PUBLIC), state, {name: with_member(name, "pacemaker", holds) for name in ("c1", "c3")}
    )
    assert found["public_vips"] == [
        {"address": VIP, "holders": ["c1", "c3"], "unknown": []},
        {"address": VIP6, "holders": [], "unknown": []},
    ]
    assert_problems(found, ("VIP-DUPLICATE", VIP), ("VIP-NOT-ACTIVE", VIP6))
    assert f"{VIP} on c1, c3" in drawn(found)
