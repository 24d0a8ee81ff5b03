"""`nines shutdown` of the populated cloud, and `nines up` after it. The tests run in this order."""

import json
import socket
import time
from ipaddress import IPv4Address

import pytest
from kills import kill_at, kill_at_random
from population_support import guests
from running_lab import error_codes

from fournines.clients.demo.ask import ask
from fournines.drills import fences

pytestmark = [pytest.mark.lab, pytest.mark.usefixtures("populated", "began"), pytest.mark.timeout(3600)]

# The population's guests have no operating system that could shut down.
SHUTDOWN = ("shutdown", "--yes", "--guest-timeout", "20")
KEYSTONE, NOVA, S3 = 5000, 8774, 8080


@pytest.fixture(scope="module")
def began():
    """A shared lab has the evacuations of earlier suites."""
    return time.strftime("%F %T", time.gmtime())


def accepts(lab, port):
    with socket.socket() as client:
        client.settimeout(10)
        return client.connect_ex((str(lab.cloud.vip), port)) == 0


def processes(lab):
    """Host -> the IDs of the guests that run there."""
    running = "virsh list --uuid --state-running"
    return {host.name: {*lab.on(host.name, *running.split()).split()} for host in lab.cloud.having("compute")}


def ceph_flags(lab):
    return json.loads(lab.on("s1", "ceph", "osd", "dump", "--format=json"))["flags_set"]


def assert_undamaged(lab, populated, began):
    """No fence, no SST, no evacuation. Only the paused guest has changed."""
    lab.wait_healthy()
    assert fences.verdict(lab.cloud, lab.fleet).verdict == "ok"
    for host in lab.cloud.having("control"):
        log = lab.on(host.name, "journalctl", "--boot", "--unit=mariadb.service", "--output=cat")
        assert "ready for connections" in log
        assert "Proceeding with SST" not in log
    evacuations = f"SELECT id FROM nova.migrations WHERE migration_type = 'evacuation' AND created_at >= '{began}'"
    assert lab.on("c1", "mariadb", "-NBe", evacuations) == ""
    assert "noout" not in ceph_flags(lab)
    differences = lab.json("demo", "--audit", exits=(0, 1))["differences"]
    assert {each["resource"] for each in differences} <= {"guest/paused"}, differences
    assert guests(populated)["paused"]["domains"] == []


def test_nothing_stops_without_confirmation(lab):
    refused = lab.nines("shutdown", exits=(1,))
    assert error_codes(refused.stderr) == {"SHUTDOWN-UNCONFIRMED"}
    assert "Paused guests" in refused.stderr
    assert accepts(lab, NOVA)


def test_customers_are_shut_out_until_up(lab):
    kill_at(lab, "waiting for running operations", *SHUTDOWN)
    assert [accepts(lab, port) for port in (KEYSTONE, S3, NOVA)] == [True, True, False]
    lab.nines("up", timeout=1500)
    assert accepts(lab, NOVA)
    lab.assert_audit_ok()


def test_the_guests_that_ran_return_also_after_kills(lab, populated, began):
    demo, before = lab.json("demo"), processes(lab)
    boot = ask(IPv4Address(demo["address"]), timeout=30).boot_id
    first = lab.nines(*SHUTDOWN[:1], exits=(1,)).stderr
    assert f"{sum(map(len, before.values()))} guests" in first

    points = ("nova-compute +stopping", "guests .*shutting down", "] keystone +stopping", "pacemaker +stopping")
    kill_at_random(lab, 3, *SHUTDOWN, after=(*points, "galera +stopping", "powering off"))
    lab.nines(*SHUTDOWN, timeout=1500)
    assert {lab.power(host.name).power() for host in lab.cloud.hosts} == {"off"}
    assert lab.json(*SHUTDOWN)["hosts"] == []

    kill_at_random(lab, 3, "up", after=("] apply", "] galera", "] nova"))
    lab.nines("up", timeout=2400)
    assert processes(lab) == before
    assert ask(IPv4Address(demo["address"]), timeout=30).boot_id != boot
    assert_undamaged(lab, populated, began)


def test_up_goes_back_from_half_a_shutdown(lab, populated, began):
    lab.on("s1", "ceph", "osd", "set", "noout")
    demo, before = lab.json("demo"), processes(lab)
    kill_at(lab, "galera +stopped", *SHUTDOWN)
    assert "Power down" in lab.on(demo["host"], "cat", f"/var/lib/nova/instances/{demo['server']}/console.log")
    lab.nines("up", timeout=2400)
    assert processes(lab) == before
    assert "noout" in ceph_flags(lab), "the operator's own flag stays"
    lab.on("s1", "ceph", "osd", "unset", "noout")
    assert_undamaged(lab, populated, began)
