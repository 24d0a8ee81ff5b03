"""Host problems that health checks miss: disks, links and failed jobs."""

from __future__ import annotations

import errno
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from fournines.deploy.onhost import host_facts

BOND = """Ethernet Channel Bonding Driver: v6.12.57

Bonding Mode: IEEE 802.3ad Dynamic link aggregation
MII Status: up
MII Polling Interval (ms): 100

Slave Interface: eno1
MII Status: up
Speed: 25000 Mbps

Slave Interface: eno2
MII Status: down
Speed: Unknown
"""


def test_a_degraded_bond_is_reported() -> None:
    assert host_facts.bond("bond0", BOND) == ["bond0 is degraded: eno2 has no link"]
    assert host_facts.bond("bond0", BOND.replace("down", "up")) == []
    dead = BOND.replace("MII Status: up", "MII Status: down")
    assert host_facts.bond("bond0", dead) == [], "reported for its network instead"


def test_each_network_has_an_address_on_an_interface_with_a_link() -> None:
    links: list[dict[str, Any]] = [
        {"ifname": "lo", "flags": ["LOOPBACK", "UP", "LOWER_UP"], "addr_info": [{"local": "127.0.0.1"}]},
        {"ifname": "bond0", "flags": ["UP", "LOWER_UP"], "addr_info": [{"local": "10.0.0.11"}, {"local": "10.0.0.10"}]},
        {"ifname": "eno3", "flags": ["NO-CARRIER", "UP"], "addr_info": [{"local": "10.0.2.11"}]},
    ]
    assert host_facts.networks({"management": "10.0.0.11"}, links) == []
    assert host_facts.networks({"storage": "10.0.2.11", "tunnel": "10.0.1.11"}, links) == [
        "eno3 has no link: the host is cut off from the network storage",
        "no interface has the address 10.0.1.11 of the network tunnel",
    ]


def test_a_failed_job_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """With outdated Fernet keys, a controller would reject the others' tokens."""
    text = "keystone-fernet.service loaded failed failed Keystone's fernet keys of this hour"
    (tmp_path / "systemctl").write_text(f'#!/bin/sh\n[ "$5" = keystone-fernet.service ] && echo "{text}"\n')
    (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    assert host_facts.failed(["keystone-fernet.service"]) == ["the last run of keystone-fernet.service failed"]
    assert host_facts.failed(["nova-purge.service"]) == []
    assert host_facts.failed([]) == []


@pytest.mark.parametrize(("result", "reason"), [("exit-code", "no store"), ("timeout", "timeout: no store")])
def test_a_failed_job_gives_its_last_message(monkeypatch: pytest.MonkeyPatch, result: str, reason: str) -> None:
    def output(*argv: str) -> str:
        if argv[0] == "journalctl":
            return "no store\n" if "_SYSTEMD_INVOCATION_ID=ab12" in argv else "of another run\n"
        return f"Result={result}\nInvocationID=ab12\n" if argv[1] == "show" else "job.service loaded failed failed\n"

    monkeypatch.setattr(host_facts, "_output", output)
    assert host_facts.failed(["job.service"]) == [f"the last run of job.service failed: {reason}"]


def test_the_write_test_leaves_no_file(tmp_path: Path) -> None:
    # The test machine's disk may really be slow or nearly full.
    assert "not writable" not in host_facts.disk(str(tmp_path))
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("seconds", "slow"), [([0.2], False), ([3.0, 0.2], False), ([3.0, 1.5], True)])
def test_a_slow_disk_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seconds: list[float], slow: bool
) -> None:
    """A slow disk delays every write while all health checks pass."""
    now = 0.0

    def fsync(file: int) -> None:
        nonlocal now
        now += seconds.pop(0)

    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(host_facts.time, "monotonic", lambda: now)
    assert host_facts.disk(str(tmp_path)).startswith(f"{tmp_path} is slow: fsync took 1.5 s") is slow
    assert seconds == []


def test_a_read_only_disk_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refused(path: str, flags: int, mode: int) -> int:
        raise OSError(errno.EROFS, os.strerror(errno.EROFS))

    monkeypatch.setattr(os, "open", refused)
    assert host_facts.disk("/var/lib/mysql") == "/var/lib/mysql is not writable: Read-only file system"


@pytest.mark.parametrize(
    ("gigabytes", "free", "inodes", "text"),
    [
        (40, 3.0, 0.5, ""),
        (40, 1.5, 0.5, "nearly full: 1.5 of 40.0 GiB are free"),
        (4000, 20.0, 0.5, ""),
        (4000, 4.0, 0.5, "nearly full: 4.0 of 4000.0 GiB are free"),
        (40, 3.0, 0.005, "nearly full: 5000 of 1000000 inodes are free"),
    ],
)
def test_a_nearly_full_disk_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, gigabytes: int, free: float, inodes: float, text: str
) -> None:
    state = SimpleNamespace(
        f_frsize=4096,
        f_blocks=gigabytes << 18,
        f_bavail=int(free * 2**18),
        f_files=1_000_000,
        f_favail=int(inodes * 1_000_000),
    )

    def statvfs(path: str) -> SimpleNamespace:
        return state

    monkeypatch.setattr(os, "statvfs", statvfs)
    monkeypatch.setattr(host_facts, "_SLOW_S", 600)
    assert host_facts.disk(str(tmp_path)) == (f"{tmp_path} is {text}" if text else "")


def test_only_root_and_var_file_systems_are_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    mounts = """\
/dev/sda2 / ext4 rw,relatime 0 0
proc /proc proc rw 0 0
tmpfs /var/lib/ceph/osd/ceph-0 tmpfs rw 0 0
/dev/sda1 /boot/efi vfat ro 0 0
/dev/sda2 /var/tmp ext4 rw 0 0
/dev/md0 /var/lib/mysql xfs rw 0 0
/dev/loop0 /var/lib/glance/staging ext4 rw 0 0
/dev/sr0 /media/cdrom iso9660 ro 0 0
"""

    def echo(point: str) -> str:
        return point

    monkeypatch.setattr(host_facts, "disk", echo)
    assert host_facts.disks(mounts) == ["/", "/var/lib/mysql"]
