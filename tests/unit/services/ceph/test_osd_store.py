"""An OSD's store: made on what is empty, found again, and never made anew over one that may be whole."""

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
    """The disks of osd.3 and what is run for them."""

    def __init__(self, root: Path) -> None:
        self.block, self.db, self.programs = root / "block", root / "db", root / "programs"
        self.folder = root / "ceph-3"
        self.folder.mkdir()
        self.programs.mkdir()
        wanted = {"uuid": UUID, "block": str(self.block), "block.db": str(self.db)}
        (self.folder / "fournines.json").write_text(json.dumps(wanted))
        self.program("ceph-osd", f"touch {root}/made")
        self.made = root / "made"

    def holds(self, block: bytes = b"", db: bytes = b"") -> None:
        for path, head in ((self.block, block), (self.db, db)):
            path.write_bytes(head + b"data" if head else b"")
            os.truncate(path, 4 << 20)

    def program(self, name: str, script: str) -> None:
        path = self.programs / name
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)

    def says(self, **label: str) -> None:
        """As ceph-bluestore-tool 18.2.7 does."""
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


def test_it_is_made_on_empty_disks(store: Store) -> None:
    store.holds()
    assert ceph_osd_store.main("3") == 0
    assert store.made.exists()
    assert os.readlink(store.folder / "block.db") == str(store.db)


def test_a_complete_one_is_left_alone(store: Store) -> None:
    store.holds(LABEL, LABEL)
    store.says(mkfs_done="yes")
    (store.folder / "whoami").write_text("3\n")
    assert ceph_osd_store.main("3") == 0
    assert (store.heads(), store.made.exists()) == ((True, True), False)


def test_what_a_killed_run_left_is_made_anew(store: Store) -> None:
    store.holds(LABEL, LABEL)
    store.says()
    assert ceph_osd_store.main("3") == 0
    assert (store.heads(), store.made.exists()) == ((False, False), True)


@pytest.mark.parametrize("failure", ["echo 'symbol lookup error' >&2; exit 127", "kill -9 $$"])
def test_one_whose_label_cannot_be_read_is_not_touched(store: Store, failure: str) -> None:
    """In the middle of an upgrade, or for want of memory."""
    store.holds(LABEL, LABEL)
    store.program("ceph-bluestore-tool", failure)
    with pytest.raises(SystemExit, match=r"its label cannot be read: not touched\. ceph-bluestore-tool show-label"):
        ceph_osd_store.main("3")
    assert (store.heads(), store.made.exists()) == ((True, True), False)


@pytest.mark.parametrize(
    ("block", "db", "why"),
    [
        (OTHER, b"", "block holds something else"),
        (b"", OTHER, "db holds something else"),
        (LABEL, OTHER, "db holds something else"),
        # Another disk in the place of its own.
        (b"", LABEL, "block is empty, and the OSD .* had a store"),
    ],
)
def test_what_is_not_its_own_is_not_touched(store: Store, block: bytes, db: bytes, why: str) -> None:
    store.holds(block, db)
    store.says()
    with pytest.raises(SystemExit, match=why):
        ceph_osd_store.main("3")
    assert (store.heads(), store.made.exists()) == ((bool(block), bool(db)), False)


def test_a_disk_that_was_replaced_is_another_osd_s(store: Store) -> None:
    """An empty OSD under the old one's name would be believed to have the newest writes."""
    store.holds()
    (store.folder / "ready").write_text("ready\n")
    with pytest.raises(SystemExit, match="give the new one a name of its own"):
        ceph_osd_store.main("3")
    assert not store.made.exists()
