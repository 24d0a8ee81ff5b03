"""Which hosts the status exporter checks, and when."""

import time

import pytest
from edited_cloud import edited

from fournines.ops.alerts.agents import Agent
from fournines.ops.alerts.exporter import Exporter
from fournines.ops.alerts.rule import HOST_DOWN, Alert
from fournines.services.monitoring.options import options

CLOUD = edited("services.monitoring.site_prometheus=true")
SHARED = {host.name for host in CLOUD.hosts if not host.compute_only}


def results(ok):
    return {"fingerprint": "", "checks": {"health keystone": {"ok": ok}}}


@pytest.fixture
def exporter(tmp_path, monkeypatch):
    """Its last round ended a minute ago, and ctl1 is starting."""
    monkeypatch.setattr(time, "time", lambda: 0)
    exporter = Exporter(tmp_path)
    exporter._options, exporter._ended = options(CLOUD), time.monotonic() - 60
    exporter._agents = {host.name: Agent(host, results=results(host.name != "ctl1")) for host in CLOUD.hosts}
    exporter._tracker.firing, exporter._tracker.last_down = {Alert(HOST_DOWN, "", "ctl1", "page")}, {"ctl1": 0}
    return exporter


def due(exporter):
    return {each.host.name for each in exporter._due()}


def test_a_starting_host_is_checked_alone_until_its_own_checks_pass(exporter):
    assert due(exporter) == {"ctl1"}
    exporter._agents["ctl1"].results = results(True)
    assert due(exporter) == SHARED


def test_a_second_fault_gets_a_full_round_at_once(exporter):
    exporter._ended = time.monotonic()
    assert due(exporter) == set()
    compute = CLOUD.having("compute")[0].name
    exporter._agents[compute]._fingerprint = "a daemon stopped"
    assert due(exporter) == {*SHARED, compute}


def test_old_results_confirm_no_problem(exporter):
    exporter._tracker.pending = {Alert("SERVICE-NO-QUORUM", "etcd", "", "page")}
    exporter._options = exporter._options.model_copy(update={"pending_seconds": 600})
    assert due(exporter) == SHARED


def test_a_host_that_was_removed_while_it_was_down_is_forgotten(exporter):
    del exporter._agents["ctl1"]
    assert due(exporter) == set()
