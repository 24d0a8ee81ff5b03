"""Strategies that fail over more slowly than an alternative, or can lose acknowledged writes."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import pytest

from fournines.design.checks import Finding
from fournines.model.timers import LAB, METAL, Timers

Findings = Callable[..., Sequence[Finding]]
Modified = Callable[..., str]

_BMC = (
    '    bmc: {address: "10.20.9.[11-13]", system: /redfish/v1/Systems/1, username: f, password_file: /etc/p, '
    "switches: [oob]}\n"
)


def with_service(text: str) -> tuple[str, str]:
    """The replacement that adds this line to the sound design's `services`."""
    return ("services:\n", f"services:\n  {text}\n")


def test_a_good_design_has_none(good: str, findings: Findings):
    assert [each for each in findings(good) if each.code.startswith("STRATEGY")] == []


@pytest.mark.parametrize("service", ["galera", "rabbitmq"])
def test_drbd_without_fencing(service: str, modified: Modified, findings: Findings):
    text = modified(with_service(f"{service}: {{strategy: active-backup, disk: drbd}}"), (_BMC, ""))
    (found,) = findings(text, "STRATEGY-DRBD")
    assert (found.severity, found.subject) == ("error", service)
    assert "ctl1, ctl2 and ctl3 cannot be fenced" in found.why
    assert "split-brain" in found.why
    assert f"services.{service}.strategy to quorum (the default)" in found.fix
    assert found.loc == ("services", service, "disk")


def test_drbd_with_fencing(modified: Modified, findings: Findings):
    text = modified(with_service("galera: {strategy: active-backup}"))
    (found,) = findings(text, "STRATEGY-DRBD")
    assert (found.severity, found.subject) == ("warning", "galera")
    assert "only fencing" in found.why
    assert not findings(text, "STRATEGY-SHARED-DISK")


def test_drbd_on_two_hosts_has_two_votes(modified: Modified, findings: Findings):
    text = modified(
        with_service("galera: {strategy: active-backup}"),
        ("ctl[1-3]:\n    roles: [control]\n    rack: r[1-3]", "ctl[1-2]:\n    roles: [control]\n    rack: r[1-2]"),
        ("[11-13]", "[11-12]"),
    )
    (found,) = findings(text, "STRATEGY-DRBD")
    assert all(value in found.why for value in ("ctl1 and ctl2", "galera", "two votes"))
    assert found.fix.endswith("on three hosts.")


def test_a_shared_disk(modified: Modified, findings: Findings):
    text = modified(with_service("galera: {strategy: active-backup, disk: shared}"))
    (found,) = findings(text, "STRATEGY-SHARED-DISK")
    assert (found.severity, found.subject) == ("error", "galera")
    assert "one shared disk" in found.why
    assert "token" in found.why
    assert found.loc == ("services", "galera", "disk")
    assert not findings(text, "STRATEGY-DRBD")


@pytest.mark.parametrize("timers", [METAL, LAB])
def test_active_backup_where_quorum_is_supported(timers: Timers, modified: Modified, findings: Findings):
    text = modified(with_service("galera: {strategy: active-backup}"))
    (found,) = findings(text, "STRATEGY-BACKUP", timers)
    assert (found.severity, found.subject) == ("warning", "galera")
    assert f"up to {timers.disk_failover():.1f} s" in found.why
    assert f"quorum it would be {timers.database_failover():.1f} s" in found.why
    assert found.loc == ("services", "galera", "strategy")


def test_active_backup_where_active_active_is_supported(modified: Modified, findings: Findings):
    (found,) = findings(modified(with_service("cinder: {strategy: active-backup}")), "STRATEGY-BACKUP")
    assert found.subject == "cinder"
    assert "runs cinder-volume" in found.why
    assert f"up to {METAL.fenced_failover():.1f} s" in found.why
    assert "active-active it would be zero" in found.why


def test_external_database(modified: Modified, findings: Findings):
    (found,) = findings(modified(with_service("galera: {strategy: external}")), "STRATEGY-EXTERNAL")
    assert (found.code, found.severity, found.subject) == ("STRATEGY-EXTERNAL", "note", "galera")
    assert "predictions ignore" in found.why
    assert "token" in found.why
    assert found.loc == ("services", "galera", "strategy")


@pytest.mark.parametrize("services", [("ceph-osd",), ("ceph", "ceph-osd", "ceph-mgr")])
def test_external_ceph(services: Sequence[str], good: str, findings: Findings):
    hosts, _, rest = good.partition("  sto[1-2]:")
    text = (hosts + rest[rest.index("  cmp[1-2]:") :]).replace("  ceph: {failure_domain: rack}\n", "")
    text += "".join(f"  {name}: {{strategy: external}}\n" for name in services)
    found = findings(text)
    assert {each.subject for each in found if each.code == "STRATEGY-EXTERNAL"} == set(services)
    assert {each.code for each in found if each.severity == "error"} <= {"STRATEGY-INCOMPLETE", "STRATEGY-UNSUPPORTED"}
