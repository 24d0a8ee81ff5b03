"""Faults reach a receiver, and clear."""

import json
import time
from contextlib import ExitStack
from urllib.parse import quote

import pytest
from drill_support import conclusive_drill, failed_audits
from running_lab import wait_until

from fournines.ops.alerts.client import Alerting

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]

DAEMONS = {"keystone c2": "keystone", "ceph-osd s2": "ceph-osd@1", "memcached c3": "memcached"}
QUERY = "import urllib.request as r; print(r.urlopen('http://127.0.0.1:9095/api/v1/query?query={}').read().decode())"


def states(inbox, severity="page"):
    """`CODE SUBJECT HOST` -> the last status that the webhook got, for each alert that it got as firing.

    Prometheus repeats a resolved alert for 15 minutes, so an earlier test's may arrive with this one's.
    """
    found = {}
    for each in (it for it in inbox.alerts if it["labels"]["severity"] == severity):
        name = " ".join(filter(None, map(each["labels"].get, ("code", "subject", "host"))))
        if each["status"] == "firing" or name in found:
            found[name] = each["status"]
    return found


def wait_for(inbox, status, names, severity="page"):
    began = time.monotonic()
    for name in names:
        wait_until(lambda it=name: states(inbox, severity).get(it) == status, f"{name} to be {status}", 600, 1)
        print(f"{name}: {status} within {time.monotonic() - began:.0f} s")


@pytest.fixture
def quiet(lab, inbox):
    wait_until(lambda: not lab.nines("alerts", exits=(0, 1)).returncode, "no alert to fire", 600, 15)
    wait_until(lambda: "firing" not in states(inbox).values(), "the last notifications", 180)
    inbox.alerts.clear()
    return inbox


def test_receivers_exporters_and_capacity(lab, quiet):
    def series(query):
        return json.loads(lab.on("c1", "python3", "-c", QUERY.format(quote(query))))["data"]["result"]

    assert lab.json("alerts", "--test")["errors"] == {"pager webhook": "", "desk email": ""}
    assert any("sent by nines alerts --test" in mail for mail in quiet.mails)
    wait_until(lambda: states(quiet, "heartbeat"), "the dead man's switch", 180)
    assert lab.json("alerts")["capacity"].keys() == {"ceph", "memory", "vcpus"}
    wait_until(lambda: not series('up{failover=""}==0'), "all targets to be scraped", 180, 5)
    metrics = "node_filesystem_avail_bytes haproxy_backend_status mysql_global_status_wsrep_cluster_size"
    metrics += " rabbitmq_connections ha_cluster_pacemaker_nodes ceph_osd_up"
    assert [name for name in metrics.split() if not series(name)] == []
    assert lab.json("plan")["changes"] == []


def test_a_dead_monitoring_host_is_one_page(lab, quiet):
    began = time.time()
    report = conclusive_drill(lab, "power-loss", "--target", "c1", "--alerts", speed=0.1)
    print(report["audits"][-1])
    assert failed_audits(report) == []
    assert states(quiet) == {"HOST-UNREACHABLE c1": "resolved"}
    first = next(each for each in quiet.alerts if each["labels"].get("host") == "c1")["annotations"]
    assert ("c1" in first["summary"], bool(first["remedy"])) == (True, True)
    assert "HOST-UNREACHABLE c1" in Alerting(lab.cloud, lab.fleet).history([(began, time.time())])[0]


def test_dead_storage_network_and_compute_hosts_are_one_page_each(lab, quiet):
    hosts = ("s1", "n2", "g2")
    pages = [f"HOST-UNREACHABLE {host}" for host in hosts]
    with ExitStack() as heal:
        for host in hosts:
            heal.callback(lab.power(host).power_on)
            lab.power(host).power_off()
        wait_for(quiet, "firing", pages)
    wait_for(quiet, "resolved", pages)
    assert {*states(quiet)} == {*pages}


def test_daemons_a_quorum_a_link_and_settings(lab, quiet):
    faults = [(name.split()[1], f"systemctl {{}} {unit}", "stop start") for name, unit in DAEMONS.items()]
    faults += [(host, "systemctl --no-block {} etcd", "stop start") for host in ("c1", "c2")]
    faults += [("s1", "ceph osd {} noscrub", "set unset"), ("c3", "ip link set tunnel {}", "down up")]
    faults += [("c1", "crm_attribute --name maintenance-mode {}", "--update=true --delete")]
    pages = [f"SERVICE-UNHEALTHY {name}" for name in DAEMONS]
    pages += [
        "SERVICE-NO-QUORUM etcd",
        "HOST-DEGRADED tunnel-has-no-link c3",
        "PACEMAKER-RECOVERY-DISABLED maintenance-mode=true",
    ]
    with ExitStack() as heal:
        for host, command, verbs in faults:
            do, undo = (command.format(verb).split() for verb in verbs.split())
            heal.callback(lab.on, host, *undo)
            lab.on(host, *do)
        wait_for(quiet, "firing", pages)
        wait_for(quiet, "firing", ["CEPH-HEALTH-CHECK OSDMAP_FLAGS"], "ticket")
        print(lab.nines("alerts", exits=(1,)).stdout)
    wait_for(quiet, "resolved", pages)
    wait_for(quiet, "resolved", ["CEPH-HEALTH-CHECK OSDMAP_FLAGS"], "ticket")


def test_maintenance_with_a_power_off_pages_nobody(lab, quiet):
    def inhibited():
        return any(each["cause"] == "maintenance" for each in lab.json("alerts", exits=(0, 1))["alerts"])

    lab.nines("maintain", "c2", timeout=900)
    lab.nines("power", "off", "c2")
    wait_until(inhibited, "the host's alert", 300, 15)
    time.sleep(60)
    lab.nines("power", "on", "c2")
    lab.nines("maintain", "c2", "--done", timeout=900)
    assert failed_audits(conclusive_drill(lab, "null", "--alerts", speed=0.1)) == []
    assert states(quiet) == {}
