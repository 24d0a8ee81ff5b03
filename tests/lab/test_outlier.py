"""Controllers that serve worse than the others, on the standing lab: they leave by themselves, and return."""

from __future__ import annotations

import json
import os
import re
from typing import Any

import pytest
from standing_lab import Standing, until
from test_drills import complaints, measured

from fournines.drills.faults import named
from fournines.hosts import Links

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def said(standing: Standing, host: str) -> list[str]:
    """What it said of itself, in order."""
    return standing.on(host, "journalctl", "--unit=outlier", "--output=cat", "--quiet").splitlines()


def outlier(standing: Standing, host: str) -> dict[str, Any]:
    return json.loads(standing.on(host, "python3", "/usr/local/lib/fournines/outlier.py", "check"))


@pytest.mark.skipif(not os.path.exists("/proc/sys/net/ipv4/tcp_rto_min_us"), reason="needs Linux 6.11")
def test_members_of_the_database_send_what_is_lost_again_soon(standing: Standing):
    """A socket keeps the least wait with which it was made: Linux's 200 ms, had the setting come after the daemon."""
    for host in standing.cloud.having("control"):
        shown = standing.on(host.name, "ss", "-Htin", "state", "established", "( sport = :4567 or dport = :4567 )")
        waits = [int(each) for each in re.findall(r"\brto:(\d+)", shown)]
        assert waits, shown
        assert min(waits) < 200, shown


def test_a_controller_that_loses_packets_leaves_and_returns(standing: Standing):
    before = {host.name: len(said(standing, host.name)) for host in standing.cloud.having("control")}
    loaded = {name: standing.main_process(name, "keystone") for name in before}
    report = measured(standing, "packet-loss", "--target", "writer")
    assert "recovered" in {audit["name"] for audit in report["audits"]}
    assert complaints(report) == []
    (sick,) = report["hosts"]
    # A drill that was void was made anew: then another one may have been the writer.
    *_, left, _, calm, back, _ = said(standing, sick)
    assert left.startswith("out of service: packet loss: ")
    assert (calm, back) == ("packet loss has ended: returning to service", "back in service")
    for name in before.keys() - {sick}:
        assert not [line for line in said(standing, name)[before[name] :] if line.startswith("out of service")], name
        lost = dict.fromkeys(before.keys() - {name}, 0)
        assert outlier(standing, name) == {"out": False, "unfit": "", "lost": lost, "full": ""}
    assert outlier(standing, sick)["unfit"] == ""
    assert standing.main_process(sick, "keystone") == loaded[sick], "APIs are closed and opened, and stay loaded"
    assert standing.vip_holder() != sick


def test_a_starved_controller_leaves_its_clients_to_the_others_and_ends_nothing(standing: Standing):
    sick = standing.vip_holder()
    before, database = len(said(standing, sick)), standing.main_process(sick, "mariadb")
    fault, host = named("cpu-starvation"), standing.fleet[sick]
    other = next(each.name for each in standing.cloud.having("control") if each.name != sick)
    keystone = f"{standing.cloud.host(sick).management}:{standing.cloud.services['keystone'].endpoints[0].port}"
    addresses = ("ip", "address", "show", "management")

    def refused() -> bool:
        return standing.on(other, "sh", "-c", f"curl -so /dev/null -m 5 http://{keystone}/; echo $?").strip() == "7"

    fault.inject([host])
    try:
        until(refused, "its Keystone refuses", 120)
        until(lambda: f" {standing.cloud.vip}/" not in standing.on(sick, *addresses), "the VIP has left", 120)
    finally:
        fault.heal([host])
    until(lambda: said(standing, sick)[-1] == "unfit: cleared", "it is back", 240)
    assert not refused()
    assert "unfit: cpu" in said(standing, sick)[before:]
    assert standing.main_process(sick, "mariadb") == database
    standing.well()


def test_the_vip_leaves_a_certificate_that_nobody_trusts(standing: Standing):
    was = standing.vip_holder()
    report = measured(standing, "certificate-expired", "--target", "haproxy:primary")
    assert complaints(report) == []
    (sick,) = report["hosts"]
    assert was == sick
    assert standing.vip_holder() != sick
    probes = {probe["name"]: probe for probe in report["probes"]}
    # Which of them met it is chance: it was shown for less than a second.
    assert set().union(*(probe["kinds"] for probe in probes.values())) <= {"tls", "deadline"}
    assert probes["token"]["outage"]["upper_s"] < 10
    assert said(standing, sick)[-2:] == ["unfit: certificate", "unfit: cleared"]


def test_the_vip_leaves_a_host_that_clients_do_not_reach(standing: Standing):
    """Corosync reaches it by another network and has lost nobody: the VIP stayed behind a dead cable."""

    def holders() -> list[str]:
        return standing.json("status", exits=(0, 1))["vip"]["holders"]

    (was,) = holders()
    host = standing.fleet[was]
    assert isinstance(host, Links)
    try:
        host.cut_links(300, ("management",))
        until(lambda: holders() not in ([], [was]), "another controller has the VIP", 60)
        assert "unfit: alone" in said(standing, was)
    finally:
        host.restore_links()
    standing.well()
    assert standing.vip_holder() != was
