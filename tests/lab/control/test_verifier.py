"""Tests the verifier: each test secretly breaks an HA mechanism, and a drill or plan must detect that.

`nines check` finds defects that are visible in the cloud file (min_size 1, two controllers, no BMC); see
tests/unit/design/checks/test_mutations.py.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

import pytest
from drill_support import conclusive_drill
from running_lab import RunningLab

from fournines.drills.drill import drill
from fournines.drills.faults import Fault
from fournines.drills.windows import Windows
from fournines.hosts import Host, run

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def members(lab: RunningLab, service: str) -> list[str]:
    return [host.name for host in lab.cloud.services[service].hosts]


def test_a_database_that_does_not_flush_its_log_loses_acknowledged_writes(lab: RunningLab):
    """All members lose power, since any survivor would restore the writes. A restart resets the settings.

    Up to three attempts: a member may happen to flush its log just before the fault.
    """
    audits: list[str] = []
    for _ in range(3):
        for name in members(lab, "galera"):
            statements = "SET GLOBAL innodb_flush_log_at_trx_commit = 0; SET GLOBAL innodb_flush_log_at_timeout = 600;"
            lab.on(name, "mariadb", stdin=statements)
        report = conclusive_drill(lab, "power-loss", "--target", "galera:all")
        (audit,) = (audit for audit in report["audits"] if audit["name"] == "acknowledged-writes")
        if audit["verdict"] == "fail":
            return
        audits.append(str(audit))
    pytest.fail("no lost write was detected: " + "; ".join(audits))


def test_disabled_fencing_is_detected_and_enabled(lab: RunningLab):
    (name, *_) = members(lab, "pacemaker")
    lab.on(name, "crm_attribute", "--type", "crm_config", "--name", "stonith-enabled", "--update", "false")
    assert lab.json("plan")["steps"] != []
    lab.nines("apply")
    query = ("crm_attribute", "--type", "crm_config", "--name", "stonith-enabled", "--query", "--quiet")
    assert lab.on(name, *query).strip() == "true"
    assert lab.json("plan")["steps"] == []


def test_without_health_checks_clients_stay_on_a_frozen_writer(lab: RunningLab):
    """HAProxy treats a server without a check as up, so database clients never fail over."""
    names = members(lab, "galera")
    for name in names:
        lab.on(name, "sed", "-i", "s/ check port [0-9]*//", "/etc/haproxy/local.cfg")
        lab.on(name, "systemctl", "reload", "haproxy-local.service")
    report = conclusive_drill(lab, "freeze", "--target", f"mariadb:{names[0]}")
    (write,) = (probe for probe in report["probes"] if probe["name"] == "write")
    assert (write["bound_held"], write["budget_kept"]) == (False, False), write
    assert {change["subject"] for change in lab.json("plan")["changes"]} >= {"/etc/haproxy/local.cfg"}
    lab.nines("apply")
    assert lab.json("plan")["changes"] == []


class Unhealed(Fault):
    """Stops memcached, and does not heal."""

    name = "unhealed"
    letter = "A"
    stops = "memcached"

    def inject(self, targets: Sequence[Host]) -> None:
        for host in targets:
            run(host, ["systemctl", "stop", "memcached.service"])

    def heal(self, targets: Sequence[Host]) -> None:
        pass


def test_a_missing_heal_is_detected(lab: RunningLab):
    report = drill(lab.cloud, lab.fleet, lab.state, Unhealed(), "c2", windows=Windows(healthy=60))
    assert {audit.name: audit.verdict for audit in report.audits}["recovered"] == "fail"
    lab.nines("up", "--no-guest")
    lab.wait_healthy()
