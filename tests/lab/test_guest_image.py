"""The guest image, built from Debian packages and booted under QEMU's emulation, without a lab."""

from __future__ import annotations

import importlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from dhcp_server import CLIENT, SERVER, Server
from guest_machine import TIMEOUT_S, copy_disk, free_port, machine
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
ANSWER = """\
import sys
while sys.stdin.readline().strip():
    pass
body = sys.argv[1]
print(f"HTTP/1.0 200 OK\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n{body}", end="")
"""


@pytest.fixture(scope="module")
def guest_image(lab_state: None) -> Path:
    if not shutil.which("qemu-system-x86_64"):
        subprocess.run([REPOSITORY / "scripts/system-packages", "qemu-system-x86"], check=True, timeout=600)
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
    (tmp_path / "answer.py").write_text(ANSWER)
    (tmp_path / "answer").write_text(
        f"#!/bin/sh\nexec {sys.executable} {tmp_path}/answer.py '{json.dumps(METADATA)}'\n"
    )
    (tmp_path / "answer").chmod(0o755)
    more = ("net=169.254.169.0/24", f"guestfwd=tcp:169.254.169.254:80-cmd:{tmp_path}/answer")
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
