"""Ceph, Open vSwitch and libvirt on servers with their own kernel, without OpenStack. The tests run in order."""

import json
import subprocess
from contextlib import contextmanager

import pytest

from fournines.cli.clouds import connect
from fournines.deploy import kernel
from fournines.deploy.plan import plan
from fournines.drills.faults.kernel_panic import KernelPanic
from fournines.errors import NinesError
from fournines.model.steps import HostPart, Stage
from fournines.services import services_in
from fournines.services.openstack.nova import cpus, huge_pages

pytestmark = [pytest.mark.lab, pytest.mark.timeout(2400)]

CLOUD_FILE, CPU_OF_V2 = "cloud.yaml", "EPYC,-sse4a"
VMS = ("v1", "v2")
MARKER = "customers-secret"
GUEST = """<domain type='kvm'><name>instance-1</name><memory unit='MiB'>32</memory>
<memoryBacking><hugepages/></memoryBacking><os><type arch='x86_64'>hvm</type></os></domain>"""
BOOT_ID = "/proc/sys/kernel/random/boot_id"


def stage(hosts=VMS, resources=lambda _: (), **fields):
    parts = tuple(HostPart(host=name, resources=tuple(resources(name)), health=None) for name in hosts)
    return (Stage(name="part", after=(), parts=parts, **fields),)


def assert_external_is_bridged(site, host):
    assert site.sh(host, "ip -4 address show dev ens5") == ""
    routes = json.loads(site.sh(host, "ping -c1 -w30 10.93.3.1 >&2; ip -json route show default"))
    assert [(each["dev"], each.get("metric")) for each in routes] == [("bond0", None), ("br-external", 200)]


def assert_data_intact(site):
    read = "for n in $(seq 32); do rados -p data get $n - | uniq -c; done | uniq -c"
    assert site.sh("c1", read).split() == ["32", "4096", MARKER]


@contextmanager
def rebooted(site):
    before = {host: site.sh(host, f"sync; cat {BOOT_ID}") for host in VMS}
    yield
    for host, boot in before.items():
        site.eventually(host, f"grep -v {boot} {BOOT_ID}")


def test_a_second_apply_changes_nothing(site):
    site.apply()
    assert not site.apply().changed
    for host in VMS:
        assert site.sh(host, "ovs-vsctl get Bridge br-external datapath_type") == "system"
        assert site.sh(host, "ovs-appctl dpctl/ct-get-limits") == "default limit=262144"
        assert_external_is_bridged(site, host)


def test_cpus_are_read_and_compared(site, tmp_path):
    cloud, _, _ = connect(str(site.file))
    assert [(cloud.host(name).virtual, cloud.host(name).container) for name in VMS] == [(True, False)] * 2
    (warning,) = cpus.migration_warnings(cloud)
    assert "start on v1 cannot live-migrate to v2: missing sse4a;" in warning
    cloud, _, _ = connect(str(site.edited_file(tmp_path, ("{huge_pages", "{cpu_model: Opteron_G3, huge_pages"))))
    with pytest.raises(NinesError, match="v2 cannot provide the CPU model Opteron_G3: its CPU lacks sse4a") as refusal:
        plan(stage(preflight_checks=tuple(cpus.preflight_checks(cloud))), site.fleet)
    assert "v1" not in str(refusal.value)


def test_an_encrypted_disk_shows_no_data_and_its_host_has_no_key(site):
    site.sh("c1", "ceph osd pool create data 16 --autoscale-mode off; ceph osd pool application enable data test")
    site.sh("c1", f"for n in $(seq 32); do yes {MARKER} | head -4096 | rados -p data put $n -; done")
    assert_data_intact(site)

    def holds(disk, text):
        script = 'tar --sparse -cf - "$0" | grep -qF "$1"'
        return not subprocess.run(["sh", "-c", script, disk, text], cwd=site.vms["v1"].folder, check=False).returncode

    site.sh("v1", "sync")
    assert (holds("a.img", MARKER), holds("b.img", MARKER)) == (False, True)
    assert not holds("system.img", site.state.vault().key("luks v1").hex())
    assert site.sh("v1", "lsblk -nro TYPE /dev/disk/by-id/*_db | sort").split() == ["crypt", "disk", "part", "part"]


def test_a_confined_kvm_guest_with_huge_pages_migrates_over_its_own_network(site):
    cloud = site.cloud
    pages = stage(
        resources=lambda name: huge_pages.resources(cloud, cloud.host(name)), steps=(*huge_pages.steps(cloud),)
    )
    site.apply(pages)
    assert "virt_type = kvm" in site.sh("v1", "cat /run/fournines-found/virtualization.conf")
    site.sh("v1", "virsh create /dev/stdin", GUEST)
    process = "cd /proc/$(cat /run/libvirt/qemu/instance-1.pid); stat -c %U .; cat oom_score_adj attr/current"
    user, oom, _, mode = site.sh("v1", process).split()
    assert (user, oom, mode) == ("libvirt-qemu", "0", "(enforce)")
    site.sh("v1", "virsh migrate --live --p2p --tls instance-1 qemu+tls://10.93.2.42/system tcp://10.93.2.42")
    assert site.sh("v2", "virsh domstate instance-1; virsh -q destroy instance-1") == "running"


def test_networkd_keeps_a_vip(site):
    restart = "ip address replace 10.93.0.9/24 dev bond0; systemctl restart systemd-networkd; sleep 10; ip address"
    assert "10.93.0.9/" not in site.sh("v2", restart)
    site.apply(stage(steps=(kernel.keep_vips(site.cloud.host("v2")),)))
    assert "10.93.0.9/" in site.sh("v2", restart)
    site.sh("v2", "ip address delete 10.93.0.9/24 dev bond0")


@pytest.mark.parametrize("host", VMS)
def test_lost_links_and_a_restart_of_the_switch(site, host):
    cables = (site.sh(host, "cat /sys/class/net/bond0/bonding/active_slave"), "ens5")
    for nic in cables:
        site.vms[host].set_link(nic, up=False)
    site.eventually(host, "ping -c1 10.93.1.41; ping -c1 10.93.1.42; sleep 5")
    for nic in cables:
        site.vms[host].set_link(nic, up=True)
    site.sh(host, "sleep 5")
    assert_external_is_bridged(site, host)
    site.sh(host, "systemctl restart ovs-vswitchd")
    assert_external_is_bridged(site, host)


def test_a_reboot_and_a_power_cut_with_a_dead_cable_and_no_key_server(site):
    site.sh("c1", "systemctl stop fournines-tang.socket")
    with rebooted(site):
        site.sh("v1", "systemd-run --on-active=5 --timer-property=AccuracySec=1 systemctl reboot")
        site.fleet["v2"].power_off()
        site.vms["v2"].start()
        site.vms["v2"].set_link("ens5", up=False)
    site.eventually("v2", "systemctl is-active ovs-vswitchd; systemctl is-active fournines-bridge-attach")
    site.vms["v2"].set_link("ens5", up=True)
    site.eventually("v1", "journalctl -b -u ceph-osd@0 | grep 'cannot unlock'")
    assert site.sh("v1", "ls /dev/mapper") == "control"
    site.sh("c1", "systemctl start fournines-tang.socket")
    site.wait_converged()
    for host in VMS:
        assert_external_is_bridged(site, host)
        assert site.sh(host, "cat /proc/sys/vm/nr_hugepages") == "64"
    assert_data_intact(site)


def test_a_panic_and_a_hung_kernel_both_reboot(site):
    hosts = [site.fleet[name] for name in VMS]
    with rebooted(site):
        # Only the watchdog can reset v2.
        site.sh("v2", "echo 0 >/proc/sys/kernel/panic")
        with pytest.raises(NinesError, match="v2 would not reboot"):
            KernelPanic().possible(hosts)
        KernelPanic().inject(hosts)
    site.wait_converged()
    assert_data_intact(site)


def test_an_osd_that_aborts_repeatedly_stays_down(site):
    for count in (1, 2, 3):
        site.eventually("v1", "systemctl is-active ceph-osd@1; systemctl kill --kill-whom=main -s ABRT ceph-osd@1")
        site.eventually("v1", f"test $(wc -l </run/ceph/osd.1.aborts) = {count}")
    site.eventually("v1", "journalctl -b -u ceph-osd@1 | grep 'stays down'")
    assert site.sh("v1", "systemctl show -P SubState ceph-osd@1; rm /run/ceph/osd.1.aborts") == "start-pre"
    site.wait_converged()


def test_an_encrypted_osd_cannot_be_converted_but_can_be_removed(site, tmp_path):
    with pytest.raises(NinesError, match="`encrypted` cannot change"):
        plan(site.stages(site.edited_file(tmp_path, (", encrypted: true", ""))), site.fleet)
    file = site.edited_file(tmp_path, ("  a: {device", "  # a: {device"))
    cloud, state, _ = connect(str(file))
    site.apply(site.stages(file))
    site.apply(stage(("c1", *VMS), steps=(*services_in(cloud)["ceph-osd"].last_steps(cloud, state.vault()),)))
    assert site.sh("v1", "cmp -n 16M /dev/zero /dev/disk/by-id/*_a; ls /dev/mapper") == "control"
    assert_data_intact(site)


@pytest.mark.parametrize("host", VMS)
def test_apparmor_denied_nothing(site, host):
    assert site.apparmor_denials(host) == []
