"""The gate: from bare Debian hosts to a cloud with a guest, which is then changed, maintained and drilled.

Only the command line is used, as an operator would. Each test stands on the one before.
"""

import json
import re
import subprocess
from ipaddress import IPv4Address

import pytest
from bare_hosts import DISK
from bare_site import RACK
from shared_install import shared_install
from standing_lab import NINES, error_codes, status_lines, until
from test_drain import lost, probed
from test_drills import LATE, complaints

from fournines.clients.demo.ask import ask

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

CONTROLLERS = ("c1", "c2", "c3")
HOSTS = (*CONTROLLERS, "g1", "g2")
AUDITS = {
    "acknowledged-blocks",
    "acknowledged-objects",
    "acknowledged-writes",
    "guests-agree",
    "no-orphans",
    "one-active-router",
    "one-primary-component",
    "one-process-a-guest",
    "one-vip-holder",
    "quorum-queues-whole",
    "tables-equal",
    "recovered",
    "round-trips",
}


def packages(site, host):
    return site.on(host, "dpkg-query", "--show").splitlines()


def guest(site):
    """Its host, and what it says of itself once it has mounted its disk."""
    found = site.json("demo", timeout=1800)
    address = IPv4Address(found["address"])
    until(lambda: ask(address, timeout=60).counter is not None, "the guest to mount its disk", 300)
    return found["host"], ask(address, timeout=60)


def drilled(site, *words):
    """The report of a drill in which all audits ran and are ok.

    Outages are not judged: they are this machine's speed. Audits hold also where the prober was late (exit 7). A drill
    that did not strike, because requests were late before it, is repeated at a lower rate.
    """
    for speed in ("0.15", "0.1", "0.05", "0.05"):
        done = site.nines("drill", *words, "--speed", speed, "--json", timeout=3000, exits=(0, 1, 7))
        if done.stdout or not LATE.search(done.stderr):
            break
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    assert complaints(report) == []
    assert {audit["name"] for audit in report["audits"]} >= AUDITS
    assert report["fidelity"] == "container"
    return report


def test_plan_tells_every_problem_at_once_and_installs_nothing(site, tmp_path):
    before = packages(site, "c1")
    assert len(before) < 150
    (tmp_path / "password").write_text("wrong\n")
    file = site.changed(
        tmp_path,
        (DISK, "/dev/vdz"),
        (str(RACK.bmc_password_file), str(tmp_path / "password")),
        ("allow_emulation: true", "allow_emulation: false"),
        ("  g[1-2]:", "  x[1-2]:"),
    )
    said = site.nines("plan", file=file, exits=(5,)).stderr
    for cause in ("/dev/vdz", "401", "KVM", "hostnamectl hostname x1"):
        assert cause in said
    assert error_codes(said) >= {"DEVICE-UNSUITABLE", "BMC-LOGIN-FAILED", "PREFLIGHT-BLOCKED", "PREFLIGHT-HOSTNAME"}
    assert packages(site, "c1") == before
    site.nines("check")


def test_up_converges_after_kill_during_the_installation_of_packages(site):
    with shared_install(RACK, {"c3": ("c1", "c2"), "g1": ("g2",)}):
        with subprocess.Popen([NINES, "up", site.file], stderr=subprocess.PIPE, text=True) as first:
            said = []
            for line in first.stderr:
                said.append(line)
                if re.search(r" c3 .* [1-9]\d+/\d+ unpacked", line):
                    break
            first.kill()
        assert first.returncode == -9, "".join(said)
        done = site.nines("up", "--json", timeout=3500)
    (RACK.state.folder / "up.log").write_text(done.stderr)
    up = json.loads(done.stdout)
    assert up["fidelity"] == "container"
    assert [trip["ok"] for trip in up["verified"]] == [True] * 8
    counts = [line for line in done.stderr.splitlines() if re.search(r"\d+/\d+ (unpacked|configured)", line)]
    assert counts
    assert max(map(len, counts)) <= 80
    for host in HOSTS:
        assert site.on(host, "dpkg", "--audit") == ""
        assert site.on(host, "find", "/usr/sbin", "-name", "policy-rc.d*") == ""


def test_a_guest_answers(site):
    host, status = guest(site)
    assert host in ("g1", "g2")
    assert status.disk_error == ""


def test_status_is_well_and_every_patch_fits_the_installed_code(site):
    status = site.well()
    assert status_lines(status, "PATCH-CODE-CHANGED") == []
    assert len(status_lines(status, "KVM-EMULATED")) == 2


def test_a_second_apply_changes_nothing(site):
    applied = site.json("apply")
    assert (applied["changes"], applied["moved"], applied["steps"]) == ([], [], [])


def test_a_rolling_change_costs_no_request(site, tmp_path):
    site.file.write_text(site.changed(tmp_path, services="  keystone: {threads: 15}\n").read_text())
    applied = {}
    assert lost(probed(site, tmp_path, lambda: applied.update(site.json("apply", timeout=1800)))) == []
    # HAProxy sends each server as many requests as it has threads.
    moves = (("haproxy.service", "reload"), ("keystone.service", "restart"))
    moved = sorted((move["host"], move["unit"], move["action"]) for move in applied["moved"])
    assert moved == [(host, *move) for host in CONTROLLERS for move in moves]


def test_maintenance_migrates_the_guest_live(site):
    host, before = guest(site)
    assert site.json("maintain", host, timeout=1800)["duties"] == ["compute"]
    now, after = guest(site)
    assert now != host
    assert after.boot_id == before.boot_id
    site.nines("maintain", host, "--done", timeout=1800)


def test_the_guest_returns_after_power_loss_of_its_host(site):
    host, before = guest(site)
    assert drilled(site, "compute-power-loss")["hosts"] == [host]
    now, after = guest(site)
    assert now != host
    assert after.boot_id != before.boot_id
    assert after.counter >= before.counter, "it has another disk"


def test_power_loss_of_the_vip_holder_and_its_boot(site):
    (holder,) = drilled(site, "power-loss", "--target", "vip")["hosts"]
    assert site.well(900)["vip"]["holders"] != [holder]
    assert site.json("plan")["changes"] == [], "a boot undid something"
