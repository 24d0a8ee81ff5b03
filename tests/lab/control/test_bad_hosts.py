"""Faulty hosts at deployment: `nines` names the host, service and remedy, and the next `up` succeeds.

Containers share one clock, so clock skew is tested only with fakes, in tests/unit/deploy/test_deploy_preflight.py.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Generator
from contextlib import contextmanager

import pytest
from running_lab import RunningLab, error_codes

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

LISTEN = "import socket, time; s = socket.create_server(('0.0.0.0', 11211)); time.sleep(600)"


@contextmanager
def foreign_listener(lab: RunningLab, host: str) -> Generator[str]:
    """Run a foreign unit on memcached's port. Yields its pid on the host."""
    lab.on(host, "systemd-run", "--quiet", "--collect", "--unit=squatter", "python3", "-c", LISTEN)
    try:
        deadline = time.monotonic() + 30
        while ":2BCB " not in lab.on(host, "grep", " 0A ", "/proc/net/tcp"):
            assert time.monotonic() < deadline, "the foreign unit does not listen"
            time.sleep(0.2)
        yield lab.on(host, "systemctl", "show", "--value", "-p", "MainPID", "squatter").strip()
    finally:
        lab.on(host, "systemctl", "stop", "squatter")


def test_a_port_held_by_a_foreign_process(lab: RunningLab):
    lab.on("c2", "systemctl", "stop", "memcached")
    with foreign_listener(lab, "c2") as pid:
        stderr = lab.nines("apply", exits=(5,)).stderr
        assert "UNIT-PORT-IN-USE" in error_codes(stderr), stderr
        assert re.search(rf"c2: memcached: .*port 11211 .* python3 \(pid {pid}, squatter.service\)", stderr), stderr
        assert "systemctl disable --now squatter.service" in stderr
    lab.nines("up")
    lab.wait_healthy()


@contextmanager
def small_disk(lab: RunningLab, host: str, folder: str) -> Generator[None]:
    """Mount a nearly full file system with the same contents over the folder."""
    lab.on(
        host,
        *("sh", "-ec"),
        f"mkdir -p /run/small; mount -t tmpfs -o size=1M small /run/small; cp -a {folder}/. /run/small/; "
        f"mount --bind /run/small {folder}; umount /run/small; rmdir /run/small",
    )
    try:
        yield
    finally:
        lab.on(host, "umount", folder)


def test_a_full_disk_is_reported_before_anything_is_written(lab: RunningLab):
    before = lab.on("c3", "cat", "/etc/haproxy/local.cfg")
    with small_disk(lab, "c3", "/etc/haproxy"):
        for verb in ("plan", "apply"):
            stderr = lab.nines(verb, exits=(5,)).stderr
            assert "DEPLOY-DISK-FULL" in error_codes(stderr), stderr
            assert re.search(r"c3: .* \d MiB free in /etc/haproxy, .* haproxy", stderr), stderr
            assert "inodes in /etc/haproxy" in stderr, "the remedy names the folder"
    assert lab.on("c3", "cat", "/etc/haproxy/local.cfg") == before
    assert lab.json("apply")["moved"] == []


def test_a_powered_off_host(lab: RunningLab):
    lab.power("c3").power_off()
    began = time.monotonic()
    stderr = lab.nines("apply", exits=(5,)).stderr
    assert time.monotonic() - began < 90
    assert error_codes(stderr) & {"LAB-HOST-OFF", "HOST-UNREACHABLE"}, stderr
    assert re.search(r"\bc3: ", stderr), stderr
    lab.nines("up")
    lab.wait_healthy()


def test_mixed_package_versions(lab: RunningLab):
    """Edits dpkg's database to simulate an upgrade that stopped halfway."""
    script = (
        "import re; p = '/var/lib/dpkg/status'; t = open(p).read(); "
        "n = re.sub(r'(?m)(^Package: memcached\\n(?:.+\\n)*?Version: ).*$', r'\\g<1>0.1+other', t); "
        "assert n != t; open(p, 'w').write(n)"
    )
    lab.on("c1", "cp", "-a", "/var/lib/dpkg/status", "/var/lib/dpkg/status.kept")
    try:
        lab.on("c1", "python3", "-c", script)
        stderr = lab.nines("plan", exits=(5,)).stderr
        assert "PREFLIGHT-MIXED-VERSIONS" in error_codes(stderr), stderr
        assert re.search(r"c1: memcached: .* memcached \S+\+other \(others: ", stderr), stderr
        assert "apt-get install memcached=" in stderr
    finally:
        lab.on("c1", "mv", "/var/lib/dpkg/status.kept", "/var/lib/dpkg/status")
    assert lab.json("plan")["changes"] == []
