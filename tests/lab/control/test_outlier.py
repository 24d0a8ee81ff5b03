"""Outlier ejection: a controller that performs worse than its peers leaves service, and returns by itself."""

from __future__ import annotations

import json
import os
import re
from typing import Any

import pytest
from drill_support import conclusive_drill, failed_audits
from running_lab import RunningLab, wait_until

from fournines.drills.faults import named
from fournines.hosts import Links

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def outlier_facts(lab: RunningLab, host: str) -> dict[str, Any]:
    return json.loads(lab.on(host, "python3", "/usr/local/lib/fournines/outlier.py", "check"))


@pytest.mark.skipif(not os.path.exists("/proc/sys/net/ipv4/tcp_rto_min_us"), reason="needs Linux 6.11")
def test_galera_sockets_use_the_lower_minimum_rto(lab: RunningLab):
    """A socket keeps the minimum RTO of its creation: Linux's 200 ms, if the sysctl came after the daemon."""
    for host in lab.cloud.having("control"):
        sockets = lab.on(host.name, "ss", "-Htin", "state", "established", "( sport = :4567 or dport = :4567 )")
        rtos = [int(each) for each in re.findall(r"\brto:(\d+)", sockets)]
        assert rtos, sockets
        assert min(rtos) < 200, sockets


def test_a_controller_with_packet_loss_is_ejected_and_returns(lab: RunningLab):
    before = {host.name: len(lab.unit_log(host.name, "outlier")) for host in lab.cloud.having("control")}
    keystone_pids = {name: lab.main_pid(name, "keystone") for name in before}
    report = conclusive_drill(lab, "packet-loss", "--target", "writer")
    assert "recovered" in {audit["name"] for audit in report["audits"]}
    assert failed_audits(report) == []
    (victim,) = report["hosts"]
    # Read only the last lines: a void drill is repeated, possibly with another writer.
    *_, ejected, _, returning, back, _ = lab.unit_log(victim, "outlier")
    assert ejected.startswith("out of service: packet loss: ")
    assert (returning, back) == ("packet loss has ended: returning to service", "back in service")
    for name in before.keys() - {victim}:
        assert not [
            line for line in lab.unit_log(name, "outlier")[before[name] :] if line.startswith("out of service")
        ], name
        lost = dict.fromkeys(before.keys() - {name}, 0)
        assert outlier_facts(lab, name) == {"out": False, "unfit": "", "lost": lost, "full": ""}
    assert outlier_facts(lab, victim)["unfit"] == ""
    assert lab.main_pid(victim, "keystone") == keystone_pids[victim], "the APIs must be gated, not restarted"
    assert lab.vip_holder() != victim


def test_a_cpu_starved_controller_sheds_clients_and_stops_nothing(lab: RunningLab):
    victim = lab.vip_holder()
    before, database = len(lab.unit_log(victim, "outlier")), lab.main_pid(victim, "mariadb")
    fault, host = named("cpu-starvation"), lab.fleet[victim]
    other = next(each.name for each in lab.cloud.having("control") if each.name != victim)
    keystone = f"{lab.cloud.host(victim).management}:{lab.cloud.services['keystone'].endpoints[0].port}"
    addresses = ("ip", "address", "show", "management")

    def refused() -> bool:
        return lab.on(other, "sh", "-c", f"curl -so /dev/null -m 5 http://{keystone}/; echo $?").strip() == "7"

    fault.inject([host])
    try:
        wait_until(refused, "the starved host's Keystone to refuse connections", 120)
        wait_until(lambda: f" {lab.cloud.vip}/" not in lab.on(victim, *addresses), "the VIP to move", 120)
    finally:
        fault.heal([host])
    wait_until(lambda: lab.unit_log(victim, "outlier")[-1] == "unfit: cleared", "the host to return to service", 240)
    assert not refused()
    assert "unfit: cpu" in lab.unit_log(victim, "outlier")[before:]
    assert lab.main_pid(victim, "mariadb") == database
    lab.wait_healthy()


def test_the_vip_leaves_a_host_with_an_expired_certificate(lab: RunningLab):
    holder = lab.vip_holder()
    report = conclusive_drill(lab, "certificate-expired", "--target", "haproxy:primary")
    assert failed_audits(report) == []
    (victim,) = report["hosts"]
    assert holder == victim
    assert lab.vip_holder() != victim
    probes = {probe["name"]: probe for probe in report["probes"]}
    # The certificate is served for less than a second, so which probes see it is random.
    assert set().union(*(probe["kinds"] for probe in probes.values())) <= {"tls", "deadline"}
    assert probes["token"]["outage"]["upper_s"] < 10
    assert lab.unit_log(victim, "outlier")[-2:] == ["unfit: certificate", "unfit: cleared"]


def test_the_vip_leaves_a_host_that_clients_cannot_reach(lab: RunningLab):
    """Corosync still reaches the host on another network, so its membership does not change."""

    def holders() -> list[str]:
        return lab.json("status", exits=(0, 1))["vip"]["holders"]

    (holder,) = holders()
    host = lab.fleet[holder]
    assert isinstance(host, Links)
    try:
        host.cut_links(300, ("management",))
        wait_until(lambda: holders() not in ([], [holder]), "another controller to take the VIP", 60)
        assert "unfit: alone" in lab.unit_log(holder, "outlier")
    finally:
        host.restore_links()
    lab.wait_healthy()
    assert lab.vip_holder() != holder
