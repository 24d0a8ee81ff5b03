"""Dead and removed disks: which OSDs count for health, and which disks are wiped."""

from __future__ import annotations

import json
import socket
import struct
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from fournines.model import Cloud
from fournines.services import catalogue
from fournines.services.ceph.onhost import ceph_osd_facts, ceph_osd_remove

UUID = "11111111-2222-4333-8444-555555555555"
OURS = f"bluestore block device\n{UUID}\n".encode()
OTHERS = OURS.replace(b"1111", b"9999")

Health = Callable[[dict[int, list[str]]], tuple[int, Any]]


@pytest.fixture
def osd_0(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """The admin socket of an active OSD."""
    monkeypatch.setattr(ceph_osd_facts, "SOCKETS", str(tmp_path))
    answer = json.dumps({"state": "active"}).encode()
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(tmp_path / "ceph-osd.0.asok"))
        server.listen()

        def serve() -> None:
            while True:
                try:
                    link = server.accept()[0]
                except OSError:
                    return
                with link:
                    link.recv(1000)
                    link.sendall(struct.pack(">I", len(answer)) + answer)

        thread = threading.Thread(target=serve)
        thread.start()
        yield
        server.shutdown(socket.SHUT_RDWR)
        thread.join()


@pytest.fixture
def health(osd_0: None, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Health:
    def check(wanted: dict[int, list[str]]) -> tuple[int, Any]:
        file = tmp_path / "wanted.json"
        file.write_text(json.dumps(wanted))
        return ceph_osd_facts.main("health", str(file)), json.loads(capsys.readouterr().out)

    return check


def test_health_covers_only_the_wanted_osds(health: Health, tmp_path: Path) -> None:
    (tmp_path / "disk").write_bytes(OURS)
    disk = str(tmp_path / "disk")
    assert health({0: [disk]}) == (0, {"up": [0], "down": [], "dead": {}, "slow": []})
    assert health({0: [disk], 1: [disk]}) == (1, {"up": [0], "down": [1], "dead": {}, "slow": []})


def test_a_dead_disk_is_reported_but_does_not_fail_health(health: Health, tmp_path: Path) -> None:
    (tmp_path / "disk").write_bytes(OURS)
    disk, gone = str(tmp_path / "disk"), str(tmp_path / "gone")
    assert health({0: [disk], 1: [disk, gone]}) == (0, {"up": [0], "down": [1], "dead": {"1": gone}, "slow": []})


def test_status_reports_a_dead_disk(cloud: Cloud) -> None:
    mon: dict[str, Any] = {"health": "HEALTH_WARN", "pgs": {}, "warnings": [], "bytes": 0}
    osds: dict[str, Any] = {"s1": {"dead": {}}, "s2": {"dead": {"3": "/dev/bay1"}}}
    remarks = catalogue()["ceph"].status_lines(cloud, {"ceph": {"s1": mon}, "ceph-osd": osds})
    (remark,) = (each for each in remarks if each.trouble)
    assert remark.code == "CEPH-DISK-DEAD"
    assert all(value in remark.text for value in ("s2", "/dev/bay1", "osd.3"))


def test_a_host_that_is_not_set_up_yet_is_not_healthy(osd_0: None, tmp_path: Path) -> None:
    assert ceph_osd_facts.main("health", str(tmp_path / "none")) == 1


@pytest.mark.parametrize(("now", "left"), [(OURS, False), (OTHERS, True), (b"payroll", True)])
def test_a_removed_disk_is_wiped_unless_it_was_replaced(tmp_path: Path, now: bytes, left: bool) -> None:
    slot, link = tmp_path / "slot", tmp_path / "block"
    slot.write_bytes(now + bytes(2 << 20))
    link.symlink_to(slot)
    ceph_osd_remove.wipe_label(str(link), UUID)
    assert slot.read_bytes().startswith(now) == left
    assert slot.stat().st_size == len(now) + (2 << 20)


def test_wiping_a_missing_disk_is_no_error(tmp_path: Path) -> None:
    (tmp_path / "block").symlink_to(tmp_path / "gone")
    ceph_osd_remove.wipe_label(str(tmp_path / "block"), UUID)
    assert not (tmp_path / "gone").exists()
