"""What services.monitoring deploys."""

import json
import subprocess
import sys
from dataclasses import replace

import pytest
from edited_cloud import edited, refused

from fournines import codes
from fournines.bundled import EXAMPLES
from fournines.cli.clouds import load
from fournines.programs import on_host
from fournines.services.monitoring import payload
from fournines.services.monitoring.rules import rules

ROUND = """
import sys
from pathlib import Path
unpack(sys.argv[1], sys.argv[2])
from fournines.ops.alerts import agents, exporter
assert exporter.__file__.startswith(sys.argv[2])
agents.Agent.ping = lambda self, path="": vars(self).update(_missed=9, responded=-99) or {}
exporter.Exporter(Path(sys.argv[3])).step()
"""


@pytest.mark.parametrize("example", sorted(path.stem for path in EXAMPLES.glob("*.yaml")))
def test_the_exporter_gets_the_same_cloud(example):
    cloud = load(example)
    services = {name: replace(each, overrides={}) for name, each in cloud.services.items()}
    assert payload.loads(payload.dumps(cloud)) == replace(cloud, services=services)


def test_the_shipped_code_alone_reports_a_dead_cloud(tmp_path):
    cloud = edited("services.monitoring.site_prometheus=true")
    (tmp_path / "sources").write_text(payload.sources())
    (tmp_path / "cloud").write_text(payload.dumps(cloud))
    program = f"__name__ = 'test'\n{on_host('status_exporter.py')}{ROUND}"
    argv = [sys.executable, "-Bc", program, *(tmp_path / name for name in ("sources", "code", "cloud"))]
    assert subprocess.check_output(argv, text=True).count("firing page HOST-UNREACHABLE") == len(cloud.hosts)


@pytest.mark.parametrize(
    ("value", "why"),
    [
        ("{}", "nobody would be paged"),
        ("{receivers: {a: {}}}", "mail or webhook"),
        ("{receivers: {a: {webhook: {url: example.org}}}}", "http or https URL"),
        ("{receivers: {a: {mail: {to: '{{x}}@a', sender: a@a, server: a}}}}", "mail address"),
    ],
)
def test_bad_receivers_are_refused(value, why):
    assert why in refused(f"services.monitoring={value}").message


def test_a_site_gets_targets_and_rules(nines):
    jobs = {each["labels"]["job"] for each in json.loads(nines("alerts", "--targets", "-c", "community").out)}
    assert jobs == {"status", "node", "haproxy", "mysql", "rabbitmq", "pacemaker", "ceph"}
    assert nines("alerts", "--rules").codes == ["MONITORING-NOT-DEPLOYED"]


def case(alert, series, *expected):
    inputs = [{"series": name.replace("{", '{cloud="lab",', 1), "values": values} for name, values in series.items()]
    return {
        "interval": "1m",
        "input_series": inputs,
        "alert_rule_test": [{"eval_time": "12m", "alertname": alert, "exp_alerts": expected}],
    }


def fires(code, summary, severity="ticket", remedy=None, **labels):
    texts = {"summary": summary, "remedy": remedy or codes.catalogue()[code].fix}
    return {"exp_labels": {"cloud": "lab", "code": code, "severity": severity, **labels}, "exp_annotations": texts}


@pytest.mark.needs("prometheus", "promtool")
def test_the_rules_under_promtool(tmp_path):
    one = "1x12"
    alive = {f'fournines_status_timestamp_seconds{{instance="c{n}"}}': "0+60x12" for n in (1, 2, 3)}
    first, second = ({f'fournines_problem{{instance="c{n}",id="i",code="X",severity="page"}}': one} for n in (1, 2))
    info = {'fournines_problem_info{id="i",summary="{{ text }}",remedy="r"}': one}
    size = {'node_filesystem_size_bytes{host="c1",mountpoint="/"}': "100x12"}
    free, out = 'node_filesystem_avail_bytes{host="c1",mountpoint="/"}', {'fournines_host_out{host="c1"}': one}
    limit, used = {'fournines_capacity_limit{subject="ceph"}': "100x12"}, 'fournines_capacity_used{subject="ceph"}'
    down = {'up{host="c1",job="node"}': "0x12"}
    standby, active = (f'up{{host="{host}",job="ceph",failover="ceph-mgr"}}' for host in ("s1", "s2"))
    failures = 'alertmanager_notifications_failed_total{integration="email"}'
    tests = [
        case("FourninesProblem", alive | first),
        case("FourninesProblem", alive | first | second | info, fires("X", "{{ text }}", "page", "r", id="i")),
        case("FourninesStatusUnknown", alive),
        case("FourninesStatusUnknown", down, fires("ALERT-STATUS-UNKNOWN", "no current status", "page")),
        case("FourninesDeadMansSwitch", down),
        case("FourninesDeadMansSwitch", alive, {"exp_labels": {"cloud": "lab", "severity": "heartbeat"}}),
        case("FourninesDiskFilling", size | {free: "20x12"}),
        case(
            "FourninesDiskFilling",
            size | {free: "28-1x12"},
            fires("ALERT-DISK-FILLING", "c1: / has 16% free", host="c1", mountpoint="/"),
        ),
        case("FourninesCapacityLow", limit | {used: "80x12"}),
        case(
            "FourninesCapacityLow",
            limit | {used: "62+1x12"},
            fires("ALERT-CAPACITY-LOW", "ceph: 74% of the safe capacity is used", subject="ceph"),
        ),
        case("FourninesExporterDown", down | out),
        case(
            "FourninesExporterDown", down, fires("ALERT-EXPORTER-DOWN", "c1: cannot scrape node", host="c1", job="node")
        ),
        case("FourninesExporterDown", {standby: "0x12", active: one}),
        case(
            "FourninesExporterDown",
            {standby: "0x12", active: "0x12"},
            fires("ALERT-EXPORTER-DOWN", "ceph-mgr: cannot scrape ceph", job="ceph", failover="ceph-mgr"),
        ),
        case("FourninesNotificationsFailing", {failures: "0+2x5 10x7"}),
        case(
            "FourninesNotificationsFailing",
            {failures: "0+2x12"},
            fires("ALERT-NOTIFICATIONS-FAILING", "notifications by email fail", integration="email"),
        ),
    ]
    (tmp_path / "rules").write_text(json.dumps(rules("lab")))
    (tmp_path / "tests").write_text(json.dumps({"rule_files": ["rules"], "tests": tests}))
    subprocess.run(["promtool", "test", "rules", "tests"], cwd=tmp_path, check=True)
