"""The host's side of an update, on a folder in place of /proc and /boot. The suite `update` uses real packages."""

import os
from types import SimpleNamespace

import pytest

from fournines.ops.update.onhost import package_updates as updates

SIMULATION = """\
Inst libc6 [2.41-12] (2.41-12+deb13u6 Debian:13.2/stable, Debian-Security:13/stable-security [amd64]) []
Inst linux-image-6.12.57+deb13-amd64 (6.12.57-1 Debian:13.2/stable [amd64])
Conf libc6 (2.41-12+deb13u6 Debian-Security:13/stable-security [amd64])
"""


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setattr(updates, "ROOT", str(tmp_path))
    monkeypatch.setattr(updates, "RECORD", tmp_path / "record")
    processes = {
        "init.scope": ["libc.so.6"],
        "system.slice/haproxy.service": ["libc.so.6", "libssl.so.3"],
        "system.slice/system-ceph.slice/ceph-osd@1.service": ["librados.so (deleted)"],
        "system.slice/keystone.service/sub": ["libpython3.13.so"],
        "machine.slice/machine-qemu.scope/libvirt": ["libssl.so.3"],
        "user.slice/user-0.slice/user@0.service": ["libssl.so.3"],
    }
    for pid, (group, files) in enumerate(processes.items(), 1):
        (folder := tmp_path / f"proc/{pid}").mkdir(parents=True)
        (folder / "cgroup").write_text(f"1:cpu:/\n0::/{group}\n")
        paths = [*(f"/usr/lib/{name}" for name in files), "/dev/shm/x (deleted)"]
        (folder / "maps").write_text("".join(f"7f-80 r-xp 0 fe:01 12      {path}\n" for path in paths))
    (tmp_path / "proc/sys/kernel/random").mkdir(parents=True)
    (tmp_path / "proc/sys/kernel/random/boot_id").write_text("first\n")
    return tmp_path


def test_apts_plan_is_parsed():
    assert [tuple(each.values()) for each in updates.parse(SIMULATION)] == [
        ("libc6", "2.41-12", "2.41-12+deb13u6", True),
        ("linux-image-6.12.57+deb13-amd64", None, "6.12.57-1", False),
    ]


@pytest.mark.parametrize(
    ("file", "units"),
    [
        ("/usr/share/zoneinfo/UTC", set()),
        ("/usr/lib/libssl.so.3", {"haproxy.service", "machine.slice"}),
        ("/usr/lib/libc.so.6", {"haproxy.service", "init.scope"}),
        ("/usr/lib/python3/dist-packages/keystone/api.py", {"keystone.service"}),
    ],
)
def test_the_users_of_a_file_include_those_of_replaced_files(root, file, units):
    assert updates.users_of({file}) == {*units, "ceph-osd@1.service"}


def test_a_reboot_settles_what_was_recorded(root):
    updates.write_record({"boot": "first", "units": ["haproxy.service", "stopped.service"], "reboot": True})
    assert (updates.stale()["units"], updates.stale()["reboot"]) == (["ceph-osd@1.service", "haproxy.service"], True)
    (root / "proc/sys/kernel/random/boot_id").write_text("second\n")
    assert (updates.stale()["units"], updates.stale()["reboot"]) == (["ceph-osd@1.service"], False)


def test_a_postponed_reboot_stays_due_without_a_record(root):
    (root / "run").mkdir(exist_ok=True)
    assert not updates.needs_reboot()
    updates.postpone()
    assert updates.needs_reboot()


@pytest.mark.parametrize(
    ("installed", "needed"),
    [
        (["6.12.9+deb13-amd64"], False),
        (["6.12.9+deb13-amd64", "6.12.57+deb13-amd64"], True),
        (["6.12.9+deb13-amd64", "6.12.57+deb13-rt-amd64", "6.1.0-30-amd64"], False),
        (["6.12.57+deb13-amd64"], False),
    ],
)
def test_a_newer_kernel_of_the_same_flavor_needs_a_reboot(root, monkeypatch, installed, needed):
    monkeypatch.setattr(os, "uname", lambda: SimpleNamespace(release="6.12.9+deb13-amd64"))
    (root / "boot").mkdir()
    for name in installed:
        (root / f"boot/vmlinuz-{name}").touch()
    assert updates.needs_reboot() == needed


@pytest.mark.parametrize("apt", ["exec sleep 30", "exit 100"], ids=["slow", "refuses"])
def test_an_unfinished_upgrade_is_reported_without_apt(root, monkeypatch, apt):
    for folder in ("var/lib/dpkg/status", "var/lib/apt/lists", f".{updates.UPGRADE_MARKS}/nova"):
        (root / folder).mkdir(parents=True)
    (root / "apt-get").write_text(f"#!/bin/sh\n{apt}\n")
    (root / "apt-get").chmod(0o755)
    monkeypatch.setenv("PATH", f"{root}:{os.environ['PATH']}")
    monkeypatch.setattr(updates, "CACHE", root / "cache")
    assert updates.brief("0.5") == {"security": None, "reboot": False, "phase": "", "upgrade": ["nova"]}
    assert not (root / "cache").exists()
