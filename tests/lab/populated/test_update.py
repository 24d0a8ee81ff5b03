"""`nines update` of all hosts under probes, with installed packages that are repacked with a higher version."""

from ipaddress import IPv4Address

import pytest
from kills import kill_at_random
from population_support import activate, guests
from probe_support import BESIDE_GUARD, failed_requests, probe_during
from repack import SUFFIX
from running_lab import SUPPORT, error_codes, status_lines

from fournines.clients.demo.ask import ask
from fournines.parallel import parallel

pytestmark = [pytest.mark.lab, pytest.mark.usefixtures("populated"), pytest.mark.timeout(5400)]

UNUSED, LIBRARY = "ca-certificates", "libcap2"
"""No process maps a file of the first. PID 1 maps the second."""
PACKAGES = {
    "s1": UNUSED,
    "s2": LIBRARY,
    "s3": UNUSED,
    "c3": "keystone",
    "c2": "mariadb-server",
    "c1": LIBRARY,
    "n1": LIBRARY,
    "n2": UNUSED,
    "g1": LIBRARY,
    "g2": UNUSED,
}
"""In the order of the update."""
POINTS = (
    *(" s2 +installing", " s2 +rebooting", " c3 +installing", " c3 .*restart ", " c2 +draining", " c1 +rebooting"),
    *(" n1 +draining", " g1 +draining", " g1 +restoring", "] apply"),
)


def offer(lab, packages):
    program = (SUPPORT / "repack.py").read_text()
    parallel(lambda host: lab.on(host, "python3", "-", packages[host], stdin=program), packages)


def boot_ids(lab):
    return {host: lab.on(host, "cat", "/proc/sys/kernel/random/boot_id") for host in PACKAGES}


def test_all_hosts_are_updated_without_a_failed_request_also_after_kills(lab, populated, tmp_path):
    activate(populated, "rescued", "resized")
    address = IPv4Address(lab.json("demo")["address"])
    guest, boots, database = ask(address, timeout=30).boot_id, boot_ids(lab), lab.main_pid("c2", "mariadb.service")
    offer(lab, PACKAGES)
    pending = lab.json("update", "--dry-run")["pending"]
    assert list(pending) == list(PACKAGES)
    for host, name in PACKAGES.items():
        (found,) = (each for each in pending[host]["packages"] if each["name"] == name)
        assert (found["version"], found["security"]) == (found["installed"] + SUFFIX, True)
    assert len(status_lines(lab.json("status"), "UPDATES-SECURITY")) == 1
    unapplied = lab.edited_file(tmp_path, services="  memcached: {megabytes: 65}\n")
    assert error_codes(lab.nines("update", file=unapplied, exits=(1,)).stderr) == {"ROLLOUT-NOT-APPLIED"}

    def update():
        kill_at_random(lab, 6, "update", after=POINTS)
        assert lab.json("update", timeout=1800)["skipped"] == {}

    assert failed_requests(probe_during(lab, tmp_path, update, **BESIDE_GUARD)) == []
    assert ask(address, timeout=30).boot_id == guest
    rebooted = {host for host, boot in boot_ids(lab).items() if boot != boots[host]}
    assert rebooted == {host for host, name in PACKAGES.items() if name == LIBRARY}
    assert lab.main_pid("c2", "mariadb.service") != database
    for host, name in PACKAGES.items():
        assert lab.on(host, "dpkg-query", "-Wf", "${Version}", name).endswith(SUFFIX)
    status = lab.wait_healthy()
    assert (status["maintenance"], [line for line in status["lines"] if line["code"].startswith("UPDATE")]) == ({}, [])
    assert lab.json("update")["updated"] == []
    lab.assert_audit_ok()


def test_the_update_stops_at_a_host_whose_package_fails(lab):
    offer(lab, dict.fromkeys(("n2", "g1"), "iputils-ping"))
    hook = "/etc/apt/apt.conf.d/99fail"
    lab.on("n2", "tee", hook, stdin='DPkg::Pre-Invoke {"false";};\n')
    try:
        assert error_codes(lab.nines("update", "n2", "g1", exits=(5,)).stderr) == {"APT-INSTALL-FAILED"}
    finally:
        lab.on("n2", "rm", hook)
    assert list(lab.json("update", "n2", "g1", "--dry-run")["pending"]) == ["n2", "g1"]
    assert len(status_lines(lab.json("status", exits=(0, 1)), "UPDATE-UNFINISHED")) == 1
    updated = lab.json("update", "n2", "g1")["updated"]
    assert [(each["host"], each["drained"]) for each in updated] == [("n2", False), ("g1", False)]
    lab.assert_audit_ok()


def test_a_host_whose_guest_cannot_move_gets_its_packages_without_a_reboot_and_blocks_no_other(lab, populated, sdk):
    populated.build()
    host, boots = guests(populated)["rescued"]["host"], boot_ids(lab)
    offer(lab, {host: LIBRARY, "n1": UNUSED})
    result = lab.json("update", host, "n1", exits=(1,), timeout=1800)
    assert [(each["host"], each["rebooted"]) for each in result["updated"]] == [("n1", False), (host, False)]
    assert list(result["skipped"]) == [host]
    assert any(populated.id("guest/rescued") in reason for reason in result["skipped"][host])
    assert boot_ids(lab) == boots
    assert {each.status for each in sdk.compute.services(binary="nova-compute")} == {"enabled"}
    pending = lab.json("update", host, "n1", "--dry-run")["pending"]
    assert {name: (each["packages"], each["reboot"]) for name, each in pending.items()} == {host: ([], True)}
    lab.assert_audit_ok()
