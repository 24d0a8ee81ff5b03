"""Timers checked against budgets, client timeouts and each other."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from fournines.clients.probes import catalogue as probes
from fournines.design.checks import Finding
from fournines.drills.bounds import Part, bound
from fournines.model import load, profile
from fournines.model.budgets import CLASSES
from fournines.model.timers import LAB, METAL, Timers
from fournines.services import catalogue, services_in
from fournines.state import Vault

Findings = Callable[..., Sequence[Finding]]
SMALL = Path(__file__).parents[4] / "clouds/small.yaml"


def budgets(found: Sequence[Finding]) -> Mapping[str, Finding]:
    return {each.subject: each for each in found if each.code == "TIME-BUDGET"}


def test_lab_timers_meet_every_budget(good: str, findings: Findings) -> None:
    for found in findings(SMALL.read_text()), findings(good, timers=LAB):
        assert not [each for each in found if each.code.startswith("TIME-")]


def test_slower_timers_and_stricter_budgets_are_reported(good: str, findings: Findings) -> None:
    assert budgets(findings(good)) == {}
    slower = budgets(findings(good, timers=METAL.but({"osd_heartbeat_grace": 25})))
    assert {subject: each.severity for subject, each in slower.items()} == {"class F": "warning"}
    (stricter,) = budgets(findings(good + "budgets: {controller-loss: {token: 1}}\n")).values()
    assert (stricter.subject, stricter.severity, stricter.loc) == ("default timers", "note", ("provider", "kind"))
    assert "a budget of 1 s (token)" in stricter.why


def test_an_overrun_of_the_defaults_is_reported(good: str, findings: Findings, monkeypatch) -> None:
    """With a lab's budgets, the timers of real hosts are too long."""
    monkeypatch.setattr("fournines.model.profile.METAL", replace(profile.METAL, budgets={}))
    why = budgets(findings(good, "TIME-BUDGET"))["default timers"].why
    assert {letter for letter, title in CLASSES.items() if title in why} == {"C", "F", "H", "O"}


def test_a_full_host_overruns_the_budget_of_its_guests(good: str, findings: Findings) -> None:
    full = good.replace("guest_vcpus: 300", "guests: 300, guest_vcpus: 300")
    why = budgets(findings(full, "TIME-BUDGET"))["default timers"].why
    assert "626 s until the host is fenced and its 50 guests are evacuated, against a budget of 300 s" in why


@pytest.mark.parametrize(
    ("changed", "letter", "fragment"),
    [
        ({"connect": 1.5}, "A", "1.5 s until the request"),
        ({"monitor_interval": 25.5}, "B", "29.5 s until Pacemaker"),
        ({"api_check_interval": 30}, "B", "31.5 s until HAProxy"),
        ({"api_prompt_timeout": 4}, "B", "6.5 s until HAProxy"),
        ({"evs_suspect": 14}, "C", "16 s until a new database writer"),
        ({"address_takeover": 12}, "D", "16.8 s until the VIP"),
        ({"rabbit_ticktime": 30}, "E", "37.5 s until queues"),
        ({"osd_heartbeat_grace": 24}, "F", "30.5 s until Ceph"),
        ({"vrrp_advert": 2}, "G", "7.6 s until VRRP"),
        ({"osd_heartbeat_interval": 10}, "O", "11 s until its peers"),
        ({"vrrp_advert": 2}, "S", "7.6 s until VRRP"),
    ],
)
def test_a_slow_timer_is_found_and_named(
    good: str, findings: Findings, changed: Mapping[str, float], letter: str, fragment: str
) -> None:
    found = budgets(findings(good, timers=LAB.but(changed)))[f"class {letter}"]
    assert fragment in found.why
    assert f"contributors: {next(iter(changed))}" in found.why


@pytest.mark.parametrize(
    ("letter", "lost", "probe"),
    [
        ("A", (), None),
        ("B", ("hung",), "token"),
        ("B", ("balancer",), "token"),
        ("C", ("writer",), "token"),
        ("C", ("writer", "hung"), "token"),
        ("D", ("vip", "writer", "member"), "write"),
        ("F", ("osds",), "block_write"),
        ("G", ("router",), "guest_http"),
        ("S", ("router",), "guest_http"),
        ("O", ("osd",), "block_write"),
        ("H", ("guests",), "guest_http"),
    ],
)
def test_bounds_are_those_of_drills(
    good: str, findings: Findings, letter: str, lost: tuple[Part, ...], probe: str | None
) -> None:
    slow = METAL.but({"connect": 40, "vrrp_advert": 10, "osd_heartbeat_grace": 30, "guest_check_fall": 60})
    slow = slow.but({"monitor_interval": 20})
    expected = bound(slow, lost, probes()[probe.replace("_", "-")], 0, guests=13) if probe else slow.connect
    found = budgets(findings(good, timers=slow))[f"class {letter}"]
    assert f" {expected:.1f}".removesuffix(".0") + " s until" in found.why


def test_active_backup_failover_includes_the_disk_takeover(good: str, findings: Findings) -> None:
    two = (
        good.replace("ctl[1-3]", "ctl[1-2]")
        .replace("[11-13]", "[11-12]")
        .replace("roles: [control]\n    rack: r[1-3]", "roles: [control]\n    rack: r[1-2]")
    )
    moved = "services:\n  galera: {strategy: active-backup}\n  rabbitmq: {strategy: active-backup}\n"
    text = two.replace("services:\n", moved)
    found = budgets(findings(text))
    # Two controllers have a fence delay of 15 s.
    assert "63.5 s until the database" in found["default timers"].why
    assert "with the database" in found["default timers"].why
    assert "62.5 s until the broker" in found["default timers"].why
    clients = {each.subject: each for each in findings(text, "TIME-CLIENT")}
    assert "broker is down for 62.5 s" in clients["rpc_response"].why
    assert "92.5 s apart (fence, disk_takeover)" in clients["agent_down"].why


@pytest.mark.parametrize(
    ("timers", "subject", "fragment"),
    [
        (METAL.but({"database_read": 4}), "database_read", "5 s (evs_suspect + evs_install)"),
        (METAL.but({"connect": 12}), "database_read", "12 s (connect)"),
        (METAL.but({"rabbit_ticktime": 25}), "rpc_response", "31.2 s (rabbit_ticktime)"),
        (METAL.but({"agent_down": 45}), "agent_down", "48.8 s apart (rabbit_ticktime)"),
        (METAL.but({"service_down": 30}), "service_down", "33.8 s apart (rabbit_ticktime)"),
        (METAL.but({"osd_heartbeat_grace": 290}), "HAProxy for glance and radosgw", "up to 310 s"),
    ],
)
def test_a_client_timeout_shorter_than_the_failover(
    good: str, findings: Findings, timers: Timers, subject: str, fragment: str
) -> None:
    found = {each.subject: each for each in findings(good, "TIME-CLIENT", timers)}
    assert found[subject].severity == "warning"
    assert fragment in found[subject].why
    assert not findings(good, "TIME-CLIENT")


def test_a_network_with_one_dhcp_agent_waits_for_rescheduling(good: str, findings: Findings) -> None:
    assert "DHCP" not in str(budgets(findings(good))), "two agents serve each network concurrently"
    one_agent = good.replace("services:\n", "services:\n  neutron: {dhcp_agents_per_network: 1}\n")
    found = budgets(findings(one_agent))["default timers"]
    assert all(value in found.why for value in ("187 s until", "DHCP agent", "15 s (dhcp)"))
    assert "agent_down" in found.why.partition("contributors:")[2]
    one_host = (
        one_agent.replace("net[1-3]", "net1")
        .replace("[21-23]", "21")
        .replace("r[1-3]\n    networks:", "r1\n    networks:")
    )
    assert "DHCP" not in str(budgets(findings(one_host))), "there is no other agent to reschedule to"


def test_the_rpc_timeout_is_the_rendered_one(tmp_path: Path) -> None:
    file = tmp_path / "small.yaml"
    file.write_text(SMALL.read_text().replace("services:\n", "services:\n  heat: {}\n"))
    cloud = load(file, catalogue())
    for service in map(services_in(cloud).get, ("nova", "neutron", "heat")):
        files = service.files(cloud, cloud.hosts[0], Vault(tmp_path))
        rendered = [sections["DEFAULT"]["rpc_response_timeout"] for sections in files.values() if "DEFAULT" in sections]
        assert rendered == [cloud.timers.rpc_response]


@pytest.mark.parametrize(
    ("late", "value", "early"),
    [
        ("corosync_consensus", 2.9, "1.2 x corosync_token (2.5 s)"),
        ("fence_timeout", 10, "fence (10 s)"),
        ("evs_inactive", 3, "evs_suspect (3 s)"),
        ("osd_heartbeat_grace", 6, "osd_heartbeat_interval (6 s)"),
        ("etcd_election", 0.4, "5 x etcd_heartbeat (0.2 s)"),
        ("agent_down", 9, "2 x agent_report (30 s)"),
        ("service_down", 9, "2 x service_report (15 s)"),
        ("database_read", 2, "database_connect (3 s)"),
        ("check_interval", 0.4, "check_fast_interval (0.5 s)"),
        ("api_check_interval", 0.4, "check_fast_interval (0.5 s)"),
    ],
)
def test_timers_that_contradict_each_other(good: str, findings: Findings, late: str, value: float, early: str) -> None:
    found = {each.subject: each for each in findings(good, "TIME-ORDER", METAL.but({late: value}))}
    assert (found[late].severity, found[late].loc) == ("error", ("timers", late))
    assert f"{late} ({value:g} s) must be" in found[late].why
    assert early in found[late].why
    assert not findings(good, "TIME-ORDER")
    assert not findings(good, "TIME-ORDER", LAB)


def test_the_operators_budgets_count(good: str, findings: Findings) -> None:
    own = f"{good}budgets: {{controller-loss: {{token: 2}}}}\n"
    assert "against a budget of 2 s (token)" in "".join(it.why for it in budgets(findings(own, timers=LAB)).values())
