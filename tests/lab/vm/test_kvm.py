"""OpenStack with guests and routers on servers with their own kernel. The tests run in order, and judge no outage."""

import json
from contextlib import suppress
from ipaddress import IPv4Address

import pytest
from drill_support import TOO_SLOW, failed_audits
from running_lab import wait_until

from fournines.clients.demo.ask import ask
from fournines.errors import NinesError

pytestmark = [pytest.mark.lab, pytest.mark.timeout(5400)]

CLOUD_FILE, CPU_OF_V2 = "openstack.yaml", "EPYC"
OTHER = {"v1": "v2", "v2": "v1"}
NEWER_KERNEL = """
echo 'deb http://deb.debian.org/debian trixie-backports main' >/etc/apt/sources.list.d/backports.list
printf 'Package: linux-*\\nPin: release n=trixie-backports\\nPin-Priority: 500\\n' >/etc/apt/preferences.d/kernel
echo MODULES=dep >/etc/initramfs-tools/conf.d/small
"""


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    monkeypatch.setenv("NINES_TIMEOUT_FACTOR", "8")


def guest(site):
    """The guest's host and status, once it has mounted its disk."""
    found = site.json("demo", timeout=1800)
    return found["host"], status_of(IPv4Address(found["address"]))


def status_of(address):
    """Unlike `nines demo`, this does not start or replace the guest."""

    def mounted():
        with suppress(NinesError, OSError):
            return ask(address, timeout=60).counter is not None

    wait_until(mounted, "the guest to mount its disk", 900, 5)
    return ask(address, timeout=60)


def boots(site, host):
    return int(site.sh(host, "journalctl --list-boots --quiet | wc -l"))


def assert_audits_ok(site, *drill):
    for _ in range(3):
        done = site.nines("drill", *drill, "--speed", "0.1", "--yes", "--json", timeout=3000, exits=(0, 1, 7))
        if done.stdout or not TOO_SLOW.search(done.stderr):
            break
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    assert (failed_audits(report), report["fidelity"]) == ([], "vm")


def test_up(site):
    up = site.json("up", timeout=4800)
    assert ({trip["ok"] for trip in up["verified"]}, up["fidelity"]) == ({True}, "vm")


def test_a_confined_guest_answers_under_kvm_on_the_kernel_datapath(site):
    host, status = guest(site)
    assert status.disk_error == ""
    process = "cd /proc/$(cat /run/libvirt/qemu/instance-*.pid); stat -c %U .; cat attr/current; readlink fd/*"
    user, _, mode, *files = site.sh(host, process).split()
    assert (user, mode) == ("libvirt-qemu", "(enforce)")
    assert "anon_inode:kvm-vcpu:0" in files
    assert [site.sh(name, "ovs-appctl dpctl/dump-dps") for name in OTHER] == ["system@ovs-system"] * 2


def test_a_second_apply_changes_nothing(site):
    applied = site.json("apply", timeout=1800)
    assert (applied["changes"], applied["moved"], applied["steps"]) == ([], [], [])


def test_a_host_returns_unattended_from_a_reboot(site):
    host, before = guest(site)
    address = IPv4Address(site.json("demo")["address"])
    site.sh(host, "systemd-run --on-active=5 --timer-property=AccuracySec=1 systemctl reboot")
    site.eventually("c1", f"journalctl -u instance-ha --since=-1min | grep '{host}: admitted'")
    # `nines status` in a loop would take half of the host's CPU.
    site.eventually(host, "systemctl is-active nova-compute || { sleep 20; false; }")
    site.wait_healthy(1500)
    assert site.sh(host, "journalctl -b -u libvirtd -o cat | grep -E 'KVM|test guest'") == "KVM works"
    stops = "journalctl -b -1 -o cat _PID=1 | grep -oE '^Stopped (nova-compute|machine-qemu)' | tail -2"
    assert site.sh(host, stops).splitlines() == ["Stopped nova-compute", "Stopped machine-qemu"]
    after = status_of(address)
    assert_audits_ok(site, "null")
    assert after.boot_id != before.boot_id
    assert after.counter >= before.counter


def test_a_kernel_panic(site):
    assert_audits_ok(site, "kernel-panic", "--target", "guests")


def test_a_power_cut(site):
    assert_audits_ok(site, "compute-power-loss")


@pytest.mark.parametrize("fault", ["bond-link-loss", "ovs-kill", "clock-step", "disk-full", "memory-pressure"])
def test_a_fault_on_the_guests_host(site, fault):
    assert_audits_ok(site, fault, "--target", "guests")


def test_a_kernel_update_migrates_the_guest_and_reboots_once(site):
    """After the evacuations: under emulation, the newer kernel ends guests with a KVM internal error."""
    host, before = guest(site)
    kernel, count = site.sh(host, f"{NEWER_KERNEL}uname -r"), boots(site, host)
    assert site.json("update", host, timeout=4800)["skipped"] == {}
    assert site.sh(host, "uname -r") != kernel
    assert site.json("update", host, "--dry-run")["pending"] == {}
    now, after = guest(site)
    assert (now, after.boot_id, boots(site, host)) == (OTHER[host], before.boot_id, count + 1)
    assert_audits_ok(site, "null")


@pytest.mark.parametrize("host", OTHER)
def test_apparmor_denied_nothing(site, host):
    assert site.apparmor_denials(host) == []
