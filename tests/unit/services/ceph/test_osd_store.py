"""An OSD's store is created on empty disks, reused later, and never recreated over one that may be complete."""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path

import pytest

from fournines.services.ceph.onhost import ceph_osd_store

UUID = "11111111-2222-4333-8444-555555555555"
LABEL = f"bluestore block device\n{UUID}\n".encode()
OTHER = LABEL.replace(b"1111", b"9999")


class Store:
    """The disks of osd.3, and fakes of Ceph's tools."""

    def __init__(self, root: Path) -> None:
        self.block, self.db, self.programs = root / "block", root / "db", root / "programs"
        self.folder = root / "ceph-3"
        self.folder.mkdir()
        self.programs.mkdir()
        wanted = {"uuid": UUID, "block": str(self.block), "block.db": str(self.db)}
        (self.folder / "fournines.json").write_text(json.dumps(wanted))
        self.program("ceph-osd", f"touch {root}/made")
        self.made = root / "made"

    def write_disks(self, block: bytes = b"", db: bytes = b"") -> None:
        for path, head in ((self.block, block), (self.db, db)):
            path.write_bytes(head + b"data" if head else b"")
            os.truncate(path, 4 << 20)

    def program(self, name: str, script: str) -> None:
        path = self.programs / name
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)

    def show_label(self, **label: str) -> None:
        """Fake the output of ceph-bluestore-tool 18.2.7."""
        self.program("ceph-bluestore-tool", f"echo '{json.dumps({str(self.block): {'osd_uuid': UUID, **label}})}'")

    def heads(self) -> tuple[bool, bool]:
        """Whether each disk still has its label."""
        return self.block.read_bytes()[:4] != bytes(4), self.db.read_bytes()[:4] != bytes(4)


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Store:
    made = Store(tmp_path)
    monkeypatch.setattr(ceph_osd_store, "HOME", str(tmp_path))
    monkeypatch.setattr(shutil, "chown", print)
    monkeypatch.setenv("PATH", f"{made.programs}:/usr/bin:/bin")
    return made


def test_a_store_is_created_on_empty_disks(store: Store) -> None:
    store.write_disks()
    assert ceph_osd_store.main("3") == 0
    assert store.made.exists()
    assert os.readlink(store.folder / "block.db") == str(store.db)


def test_a_complete_store_is_left_alone(store: Store) -> None:
    store.write_disks(LABEL, LABEL)
    store.show_label(mkfs_done="yes")
    (store.folder / "whoami").write_text("3\n")
    assert ceph_osd_store.main("3") == 0
    assert (store.heads(), store.made.exists()) == ((True, True), False)


def test_an_interrupted_mkfs_is_redone(store: Store) -> None:
    store.write_disks(LABEL, LABEL)
    store.show_label()
    assert ceph_osd_store.main("3") == 0
    assert (store.heads(), store.made.exists()) == ((False, False), True)


@pytest.mark.parametrize("failure", ["echo 'symbol lookup error' >&2; exit 127", "kill -9 $$"])
def test_a_store_with_an_unreadable_label_is_not_touched(store: Store, failure: str) -> None:
    """The tool can fail during an upgrade, or be OOM-killed."""
    store.write_disks(LABEL, LABEL)
    store.program("ceph-bluestore-tool", failure)
    with pytest.raises(SystemExit, match="ceph-bluestore-tool show-label"):
        ceph_osd_store.main("3")
    assert (store.heads(), store.made.exists()) == ((True, True), False)


@pytest.mark.parametrize(
    ("block", "db", "why"),
    [
        (OTHER, b"", "/block .* does not belong"),
        (b"", OTHER, "/db .* does not belong"),
        (LABEL, OTHER, "/db .* does not belong"),
        # The data disk was replaced.
        (b"", LABEL, "/block is empty"),
    ],
)
def test_foreign_or_mismatched_disks_are_not_touched(store: Store, block: bytes, db: bytes, why: str) -> None:
    store.write_disks(block, db)
    store.show_label()
    with pytest.raises(SystemExit, match=why):
        ceph_osd_store.main("3")
    assert (store.heads(), store.made.exists()) == ((bool(block), bool(db)), False)


def test_a_replaced_disk_does_not_inherit_the_osd(store: Store) -> None:
    """An empty OSD with the old id would be trusted to have the newest writes."""
    store.write_disks()
    (store.folder / "ready").write_text("ready\n")
    with pytest.raises(SystemExit, match=r"/block is empty.*new name"):
        ceph_osd_store.main("3")
    assert not store.made.exists()
