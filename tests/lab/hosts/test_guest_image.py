"""The guest image, built from Debian packages and booted under QEMU's emulation, without a lab."""

from __future__ import annotations

import importlib
import json
import os
import re
import shutil
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import pytest
from dhcp_server import CLIENT, SERVER, Server
from guest_login import Login, config_drive, key_pair, meta_data
from guest_machine import TIMEOUT_S, copy_disk, free_port, machine, metadata_service
from running_lab import REPOSITORY

from fournines.clients.demo.guest import image, status
from fournines.events import silent

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="unpacking packages and chroot need root"),
    pytest.mark.timeout(900),
]
GIB = 1 << 30
UUID = "d8e02d56-2648-49a3-bf97-6be8f1204f38"
METADATA = {"uuid": UUID, "meta": {"uuid": "0", "hostname": "wrong"}, "hostname": "g1.novalocal", "name": "g1"}


@pytest.fixture(scope="module")
def guest_image(lab_state: None) -> Path:
    for program, package in (("qemu-system-x86_64", "qemu-system-x86"), ("genisoimage", "genisoimage")):
        if not shutil.which(program):
            subprocess.run([REPOSITORY / "scripts/system-packages", package], check=True, timeout=600)
    return image.ensure(silent)


def test_nova_accepts_the_image(guest_image: Path) -> None:
    inspector: Any = importlib.import_module("oslo_utils.imageutils.format_inspector")
    found = inspector.detect_file_format(str(guest_image))
    assert str(found) == "gpt", "Nova also reports an MBR disk as gpt"
    found.safety_check()
    assert guest_image.stat().st_size <= 64 << 20


def test_acknowledged_writes_survive_power_loss(guest_image: Path, tmp_path: Path) -> None:
    disk = copy_disk(guest_image, tmp_path / "disk.raw")
    with machine(disk) as guest:
        first = guest.wait_status("counting", lambda seen: (seen.counter or 0) >= 3)
        assert (first.hostname, first.uuid, first.disk_error) == ("guest", None, "")
        assert first.lease
        assert first.lease.address == "10.0.2.15/24"
        assert first.lease.server == "10.0.2.2"
        code, body = guest.get("/cgi-bin/write", TIMEOUT_S)
        assert code == 200
        assert 0 < status.written(body) < TIMEOUT_S
        before = guest.wait_status("rising", lambda seen: (seen.counter or 0) > (first.counter or 0))
    # A volume is larger than its image.
    os.truncate(disk, GIB)
    with machine(disk) as guest:
        after = guest.wait_status("counting again", lambda seen: seen.counter is not None)
        assert after.boot_id != before.boot_id
        assert (after.counter or 0) >= (before.counter or 0) > 0
        guest.wait_status("rising", lambda seen: (seen.counter or 0) > (after.counter or 0))
        resumed = re.search(r"counted to (\d+)", guest.wait_line("disk has counted to"))
        assert resumed
        assert (before.counter or 0) <= int(resumed[1])
        assert float(guest.wait_line("nines guest: ready").split()[-2]) > 0


def test_the_power_button_shuts_the_guest_down(guest_image: Path, tmp_path: Path) -> None:
    """Otherwise Nova waits a minute for each stop. The button needs ACPI's interrupt, though ACPI routes no others."""
    with machine(copy_disk(guest_image, tmp_path / "disk.raw")) as guest:
        guest.wait_status("counting", lambda seen: (seen.counter or 0) >= 3)
        guest.power_button()
        assert "reboot: Power down" in guest.console[-1]


def test_the_clock_is_right_despite_a_wrong_tsc_calibration(guest_image: Path, tmp_path: Path) -> None:
    """A boot on saturated cores can miscalibrate the TSC. The clock then runs 21 times too fast, and waits time out."""
    unneeded, disk = b"cgroup_disable=memory", tmp_path / "disk.raw"
    assert unneeded in guest_image.read_bytes()
    disk.write_bytes(guest_image.read_bytes().replace(unneeded, b"tsc_early_khz=124644".ljust(len(unneeded))))
    with machine(disk) as guest:
        guest.wait_status("counting", lambda seen: (seen.counter or 0) >= 3)
        began = time.monotonic()
        first = guest.status().uptime
        later = guest.wait_status("time to pass", lambda seen: seen.uptime > first + 5).uptime
        assert later - first < 1.1 * (time.monotonic() - began)


def test_concurrent_dhcp_renewals_succeed_and_leave_the_lease_unchanged(guest_image: Path, tmp_path: Path) -> None:
    disk = copy_disk(guest_image, tmp_path / "disk.raw")

    def renewed(_: int) -> status.Renewal:
        code, body = guest.get("/cgi-bin/renew", TIMEOUT_S)
        assert code == 200, body
        return status.renewed(body)

    with machine(disk) as guest:
        before = guest.wait_status("a lease", lambda seen: seen.lease is not None)
        with ThreadPoolExecutor(4) as pool:
            found = list(pool.map(renewed, range(12)))
        assert {(one.address, one.server) for one in found} == {("10.0.2.15", "10.0.2.2")}
        assert all(0 < one.seconds < TIMEOUT_S for one in found)
        after = guest.status()
        assert before.lease
        assert after.lease
        assert replace(after.lease, age=0) == replace(before.lease, age=0)
        assert after.lease.age - before.lease.age == pytest.approx(after.uptime - before.uptime)
        assert after.boot_id == before.boot_id


def test_hot_plugged_disks_are_listed(guest_image: Path, tmp_path: Path) -> None:
    volume = tmp_path / "volume.raw"
    volume.touch()
    os.truncate(volume, GIB)

    def lists_disks(wanted: list[str]) -> bool | None:
        code, body = guest.get("/cgi-bin/disks", TIMEOUT_S)
        assert code == 200, body
        return True if status.disks(body) == wanted else None

    with machine(copy_disk(guest_image, tmp_path / "disk.raw")) as guest:
        guest.wait("an empty list: the boot disk has no serial", lambda: lists_disks([]))
        for _ in range(2):
            guest.plug(volume, UUID)
            guest.wait("the volume", lambda: lists_disks([UUID[:20]]))
            guest.unplug()
            guest.wait("none", lambda: lists_disks([]))


def test_metadata_sets_the_hostname_and_a_failed_write_is_not_acknowledged(guest_image: Path, tmp_path: Path) -> None:
    disk = copy_disk(guest_image, tmp_path / "disk.raw", GIB)
    more = metadata_service(tmp_path / "metadata", {"meta_data.json": json.dumps(METADATA)})
    with machine(disk, *more) as guest:
        named = guest.wait_status("metadata", lambda seen: seen.uuid is not None)
        assert (named.hostname, named.uuid) == ("g1.novalocal", UUID)
        guest.wait_status("counting", lambda seen: (seen.counter or 0) >= 2)
        guest.fail_writes()
        refused = guest.wait_status("an error", lambda seen: bool(seen.disk_error))
        code, body = guest.get("/cgi-bin/write", TIMEOUT_S)
        assert (code, body.startswith("not written")) == (503, True), body
        later = guest.wait_status("the next try", lambda seen: seen.uptime > refused.uptime + 3)
        assert later.counter == refused.counter
        assert later.disk_error
        assert (later.counter_age or 0) > (refused.counter_age or 0) + 2
    with machine(disk) as guest:
        seen = guest.wait_status("counting again", lambda seen: seen.counter is not None)
        assert (seen.counter or 0) >= (refused.counter or 0)
        assert not seen.disk_error


def test_dhcp_is_retried_sets_mtu_and_routes_and_renews(guest_image: Path, tmp_path: Path) -> None:
    disk = copy_disk(guest_image, tmp_path / "disk.raw")
    routes = bytes([32, 169, 254, 169, 254, *SERVER.packed, 0, *SERVER.packed])
    options = {
        1: bytes([255, 255, 255, 0]),
        # By RFC 3442, classless routes override this router option.
        3: bytes([10, 5, 0, 99]),
        12: b"by-dhcp",
        26: (1450).to_bytes(2, "big"),
        51: (16).to_bytes(4, "big"),
        121: routes,
    }
    # One more than udhcpc sends in a round.
    server = Server(options, ignore_first=6)
    local_port = free_port(socket.SOCK_DGRAM)
    try:
        with machine(disk, net=f"socket,udp=127.0.0.1:{server.port},localaddr=127.0.0.1:{local_port}") as guest:
            line = guest.wait_line("nines guest: lease")
            assert f"{CLIENT}/24 mtu 1450 routes 169.254.169.254/32 {SERVER} 0.0.0.0/0 {SERVER} for 16 s" in line
            guest.wait_line("renewed 1 times")
            assert server.requests >= 2
            # A renewal does not interrupt service, so the guest became ready only once.
            assert len([line for line in guest.console if "nines guest: ready" in line]) == 1
            assert not [line for line in guest.console if "not found" in line or "RTNETLINK" in line or "ip:" in line]
    finally:
        server.close()


def test_only_the_key_pair_logs_in_and_tempests_commands_work(guest_image: Path, tmp_path: Path) -> None:
    key, other = key_pair(tmp_path / "key", "ecdsa"), key_pair(tmp_path / "other", "ed25519")
    name = "tempest-" + "x" * 55
    told = meta_data(UUID, f"{name}.novalocal", key, {"public_keys": other.with_suffix(".pub").read_text()})
    service = metadata_service(tmp_path / "metadata", {"meta_data.json": told, "public-ipv4": "192.0.2.7"})
    with machine(copy_disk(guest_image, tmp_path / "disk.raw"), *service) as guest:
        guest.wait_status("counting", lambda seen: bool(seen.counter))
        login = Login(guest, key)
        with ThreadPoolExecutor(3) as pool:
            assert list(pool.map(Login.wait, [login] * 3)) == [image.SSH_USER] * 3
        assert "Permission denied (publickey)" in Login(guest, other).attempt("true").stderr
        assert "Permission denied (publickey)" in Login(guest, key, "root").attempt("true").stderr
        assert login.run("hostname; grep -c ^processor /proc/cpuinfo; id -u; sudo id -u").split() == [
            name,
            "1",
            "1000",
            "0",
        ]
        assert guest.status().hostname == f"{name}.novalocal"
        assert login.attempt("tty", "-tt").stdout.startswith("/dev/pts/")
        assert login.attempt("sudo sh -c 'exit 7'").returncode == 7
        assert "1 packets received" in login.run("ping -c1 -w5 -s56 169.254.169.2")

        url = "http://169.254.169.254/latest/meta-data"
        assert login.run(f"curl -V >/dev/null; curl {url}/public-ipv4") == "192.0.2.7"
        assert login.run(f"curl -sS -m 60 -H 'Accept: */*' -o got {url}/public-ipv4; cat got") == "192.0.2.7"
        login.run(f"curl -X POST -d 'a b' {url}/password")
        assert (tmp_path / "metadata/password").read_text() == "a b"
        wrong = (f"curl {url}/absent", f"curl -X PUT {url}", f"curl -I {url}", "curl -d", "sudo -u x id", "sudo")
        assert login.run("".join(f"{command} || echo $?; " for command in wrong)).split() == list("122211")

        login.run('sudo sh -c "echo hello >/dev/console"')
        guest.wait_line("hello")
        assert not [line for line in guest.console if "not found" in line or "cannot" in line]


def test_volumes_and_ports_are_hot_plugged_used_and_removed(guest_image: Path, tmp_path: Path) -> None:
    key, volume = key_pair(tmp_path / "key", "ed25519"), tmp_path / "volume.raw"
    volume.touch()
    os.truncate(volume, GIB)
    service = metadata_service(tmp_path / "metadata", {"meta_data.json": meta_data(UUID, "g1", key)})
    with machine(copy_disk(guest_image, tmp_path / "disk.raw"), *service) as guest:
        login = Login(guest, key)
        login.wait()
        for kind in ("vfat", "ext4"):
            guest.plug(volume, UUID)
            login.until("lsblk -lb --nodeps", rf"vdb +\S+ +0 +{GIB} +0 disk")
            login.run(f"sudo mkfs -t {kind} /dev/vdb; sudo mkdir -p /mnt/vdb; sudo mount /dev/vdb /mnt/vdb")
            login.run(f'sudo sh -c "echo {kind} > /mnt/vdb/timestamp; sync"; sudo umount /mnt/vdb')
            guest.unplug()
            assert login.run("lsblk --nodeps --noheadings --output NAME | grep vd") == "vda\n"
            guest.plug(volume, UUID)
            login.until("cat /sys/block/vdb/serial", UUID[:20])
            read = "sudo mount /dev/vdb /mnt; cat /mnt/timestamp; sudo umount /mnt; blkid -s TYPE -o value /dev/vdb"
            assert login.run(read).split() == [kind, kind]
            guest.unplug()
        mac = "fa:16:3e:00:00:01"
        for _ in range(2):
            guest.plug_nic(mac, "10.6.0.0/24")
            login.until(f"ip -o link | awk '/{mac}/ {{print $2}}'", "eth1:")
            login.run("sudo ip addr add 10.6.0.9/24 dev eth1; sudo ip link set eth1 up")
            login.until("sudo ping -I eth1 -c1 -w1 -s56 10.6.0.2", "1 packets received")
            guest.unplug_nic()
            assert mac not in login.run("ip address")


def test_files_survive_a_reboot_and_a_snapshot_but_keys_stay_with_their_server(
    guest_image: Path, tmp_path: Path
) -> None:
    key, other = key_pair(tmp_path / "key", "rsa"), key_pair(tmp_path / "other", "ed25519")
    disk = copy_disk(guest_image, tmp_path / "disk.raw")
    service = metadata_service(tmp_path / "metadata", {"meta_data.json": meta_data(UUID, "g1", key)})
    host_key = "sudo dropbearkey -y -f /run/ssh/host_key | grep Fingerprint"
    with machine(disk, *service) as guest:
        login = Login(guest, key)
        login.wait()
        stamp = login.run('sudo sh -c "date > /tmp/timestamp; sync"; sudo cat /tmp/timestamp')
        first = login.run(host_key)
        snapshot = copy_disk(disk, tmp_path / "snapshot.raw")
        # Not synced, and a process keeps the partition busy.
        login.run("echo kept > test_file; setsid sleep 600 >/dev/null 2>&1 &")
        guest.power_button()
    with machine(disk, *service) as guest:
        login = Login(guest, key)
        login.wait()
        assert login.run(f"cat /tmp/timestamp test_file; {host_key}") == f"{stamp}kept\n{first}"
        login.attempt("sudo reboot")
        assert guest.wait_exit() == 0
    service = metadata_service(tmp_path / "second", {"meta_data.json": meta_data("0" + UUID[1:], "g2", other)})
    with machine(snapshot, *service) as guest:
        login = Login(guest, other)
        login.wait()
        assert login.run("sudo cat /tmp/timestamp") == stamp
        assert login.run(host_key) != first
        assert "Permission denied" in Login(guest, key).attempt("true").stderr


@pytest.mark.parametrize(
    ("bus", "hardware"),
    [
        ("blk", ("-device", "ide-cd,drive=config,bus=ide.0")),
        ("blk", ("-machine", "q35", "-device", "ide-cd,drive=config,bus=ide.0")),
        ("scsi", ("-device", "scsi-cd,drive=config")),
    ],
    ids=["ide", "sata", "scsi"],
)
def test_a_config_drive_gives_key_and_name_without_a_metadata_service(
    guest_image: Path, tmp_path: Path, bus: str, hardware: tuple[str, ...]
) -> None:
    key = key_pair(tmp_path / "key", "ed25519")
    told = meta_data(UUID, "g1.novalocal", key)
    extra = (*config_drive(tmp_path / "drive", told), *hardware)
    with machine(copy_disk(guest_image, tmp_path / "disk.raw"), extra=extra, bus=bus) as guest:
        login = Login(guest, key)
        login.wait()
        seen = guest.wait_status("counting", lambda seen: bool(seen.counter))
        assert (seen.hostname, seen.uuid) == ("g1.novalocal", UUID)
        device = login.run("blkid -L config-2 -o device").strip()
        read = f"sudo mount {device} /mnt; sudo cat /mnt/openstack/latest/meta_data.json; sudo umount /mnt"
        assert login.run(read) == told
        assert ("\nsda " in login.run("lsblk -S")) == (bus == "scsi")


def test_a_login_is_refused_until_metadata_answers(guest_image: Path, tmp_path: Path) -> None:
    key = key_pair(tmp_path / "key", "ed25519")
    with machine(copy_disk(guest_image, tmp_path / "disk.raw"), *metadata_service(tmp_path / "metadata", {})) as guest:
        guest.wait_status("counting", lambda seen: bool(seen.counter))
        login = Login(guest, key)
        assert login.attempt("true").returncode == 255
        assert "metadata" in guest.wait_line("no login yet")
        (tmp_path / "metadata/meta_data.json").write_text(meta_data(UUID, "g1", key))
        assert login.wait() == image.SSH_USER


def test_names_resolve_and_a_signal_renews_the_name_servers(guest_image: Path, tmp_path: Path) -> None:
    key, gateway = key_pair(tmp_path / "key", "ed25519"), IPv4Address("10.5.0.1")
    options = {1: bytes([255, 255, 255, 0]), 6: SERVER.packed, 15: b"lab.test", 51: (3600).to_bytes(4, "big")}
    server = Server(options, ignore_first=0, names={"peer.lab.test": gateway})
    extra = (*config_drive(tmp_path / "drive", meta_data(UUID, "g1", key)), "-device", "ide-cd,drive=config")
    network = ("net=10.5.0.0/24", f"host={gateway}", f"dhcpstart={CLIENT}")
    try:
        with machine(copy_disk(guest_image, tmp_path / "disk.raw"), *network, relay=server, extra=extra) as guest:
            login = Login(guest, key)
            login.wait()
            assert login.run("cat /etc/resolv.conf") == f"search lab.test\nnameserver {SERVER}\n"
            assert f"Address: {gateway}" in login.run("nslookup peer.lab.test")
            assert f"bytes from {gateway}" in login.run("ping -c1 -w5 peer")
            server.options = {**options, 6: bytes([10, 5, 0, 8, 10, 5, 0, 9]), 119: b"\1a\4test\0\1b\4test\0"}
            login.run("sudo /bin/kill -USR1 $(cat /var/run/udhcpc.eth0.pid)")
            guest.wait_line("renewed 1 times")
            wanted = "search a.test b.test\nnameserver 10.5.0.8\nnameserver 10.5.0.9\n"
            assert login.run("cat /etc/resolv.conf") == wanted
    finally:
        server.close()
