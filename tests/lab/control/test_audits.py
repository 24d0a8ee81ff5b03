"""Audits detect real defects. Each defect is injected with the service's own tools."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Generator
from contextlib import contextmanager

import pytest
from running_lab import RunningLab

from fournines.clients.prober.selection import admin_of
from fournines.drills.audits import Evidence, Outcome, catalogue
from fournines.drills.audits.quorum_queues_whole import judge as judge_queues
from fournines.drills.minority import Watch, attempt, trials
from fournines.ops.facts import unhealthy
from fournines.services.rabbitmq import service as rabbitmq

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

_SCRATCH = "fournines_scratch"
_PEERS = "{ 4567, 25672, 2380 }"
"""The peer ports of Galera, RabbitMQ and etcd. Corosync is not cut, so no host is fenced."""
_CUT = f"""
systemd-run --quiet --collect --unit=nines-test-cut --on-active=120 nft delete table inet nines_test_cut
nft -f - <<EOF
table inet nines_test_cut {{
  chain in {{
    type filter hook input priority raw - 10; policy accept;
    iif lo accept
    tcp dport {_PEERS} drop
    tcp sport {_PEERS} drop
  }}
  chain out {{
    type filter hook output priority raw - 10; policy accept;
    oif lo accept
    tcp dport {_PEERS} drop
    tcp sport {_PEERS} drop
  }}
}}
EOF
"""


def run_audit(lab: RunningLab, audit: str) -> tuple[Outcome, str]:
    api = admin_of(lab.cloud, lab.state.vault())
    return catalogue()[audit].look(Evidence(lab.cloud, lab.fleet, lab.views(), {}, api))


def run_unreplicated(lab: RunningLab, host: str, statement: str) -> None:
    """Run the statement on that member only, without replication."""
    lab.on(host, "mariadb", stdin=f"SET SESSION wsrep_on = 0; {statement}")


@pytest.fixture
def scratch(lab: RunningLab) -> Generator[str]:
    """A table of three rows on every member."""
    drop = f"DROP DATABASE IF EXISTS {_SCRATCH};"
    try:
        lab.on("c1", "mariadb", stdin=f"{drop} CREATE DATABASE {_SCRATCH}")
        lab.on("c1", "mariadb", _SCRATCH, stdin="CREATE TABLE t (id INT PRIMARY KEY, word VARCHAR(9))")
        lab.on("c1", "mariadb", _SCRATCH, stdin="INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, NULL)")
        yield f"{_SCRATCH}.t"
    finally:
        lab.on("c1", "mariadb", stdin=drop)


def test_an_unreplicated_row_is_detected(lab: RunningLab, scratch: str) -> None:
    assert run_audit(lab, "tables-equal")[0] == "ok"
    run_unreplicated(lab, "c2", f"INSERT INTO {scratch} VALUES (4, 'c')")
    assert run_audit(lab, "tables-equal") == ("fail", f"{scratch} on c2 differs from c1: extra rows: 1")
    run_unreplicated(lab, "c2", f"DELETE FROM {scratch} WHERE id = 4; UPDATE {scratch} SET word = 'NULL' WHERE id = 3")
    assert run_audit(lab, "tables-equal") == ("fail", f"{scratch} on c2 differs from c1: changed rows: 1")
    run_unreplicated(lab, "c2", f"UPDATE {scratch} SET word = NULL WHERE id = 3")
    assert run_audit(lab, "tables-equal")[0] == "ok"


def test_a_missing_queue_replica_is_detected_and_restored_by_rabbitmq(lab: RunningLab) -> None:
    brokers = [host.name for host in lab.cloud.services["rabbitmq"].hosts]
    queue = f'<<"fournines.check.{lab.cloud.host("c1").management}">>'
    source = rabbitmq.queues("c1").stdin.partition("if __name__")[0]
    delete_member = (
        f"rpc:call('rabbit@c1', rabbit_quorum_queue, delete_member, [<<\"/\">>, {queue}, 'rabbit@c3'], 15000)"
    )
    lab.on("c1", "python3", "-", stdin=f'{source}\nprint(evaluate("rabbit@c1", """ok = {delete_member}""", 25))')
    output = lab.on("c1", *rabbitmq.queues("c1").argv, stdin=rabbitmq.queues("c1").stdin)
    outcome, detail = judge_queues(json.loads(output), brokers)
    assert outcome == "fail"
    assert "no member on c3" in detail
    outcome, detail = run_audit(lab, "quorum-queues-whole")
    assert outcome == "ok", detail


def test_a_duplicate_vip_is_detected_without_pacemaker_facts(lab: RunningLab) -> None:
    cloud = lab.cloud
    without_facts = Evidence(cloud, lab.fleet, {}, {}, admin_of(cloud, lab.state.vault()))
    audit = catalogue()["one-vip-holder"]
    outcome, detail = audit.look(without_facts)
    assert (outcome, detail) == run_audit(lab, "one-vip-holder")
    assert outcome == "ok"
    other = "c2" if detail.startswith("c1") else "c1"
    # On an unconnected link, so that no client reaches the duplicate.
    lab.on(other, "ip", "link", "add", "nines-test", "type", "bridge")
    try:
        lab.on(other, "ip", "address", "add", f"{cloud.vip}/32", "dev", "nines-test")
        outcome, detail = audit.look(without_facts)
    finally:
        lab.on(other, "ip", "link", "delete", "nines-test")
    assert outcome == "fail"
    assert other in detail


@contextmanager
def partitioned(lab: RunningLab, host: str) -> Generator[None]:
    lab.on(host, "sh", "-ec", _CUT)
    try:
        yield
    finally:
        lab.on(host, "sh", "-c", "nft delete table inet nines_test_cut; systemctl stop nines-test-cut.timer")


def test_members_accept_writes_until_they_are_partitioned(lab: RunningLab) -> None:
    wanted = {member: trial for member, trial in trials("apart", ("c3",), lab.cloud).items() if not trial.after_s}
    assert {service for service, _ in wanted} == {"etcd", "galera", "rabbitmq"}
    host = lab.fleet["c3"]
    assert {attempt(host, trial)[0] for trial in wanted.values()} == {"accepted"}, (
        "trials must succeed before the partition"
    )
    with partitioned(lab, "c3"), Watch(wanted, lab.fleet) as watch:
        time.sleep(20)
    (verdict,) = watch.verdicts()
    assert verdict.verdict == "ok", verdict.detail
    assert verdict.detail.endswith("none accepted (etcd, galera, rabbitmq)"), "c3 is not fenced, so all trials must run"
    # RabbitMQ restarts the partitioned broker by itself (`autoheal`).
    end = time.monotonic() + 240
    while problems := unhealthy(lab.views(), lab.cloud):
        assert time.monotonic() < end, problems
        time.sleep(2)
    assert run_audit(lab, "tables-equal")[0] == "ok"
