"""Fake block storage with fault injection, and a client host that runs a real Python with a fake librbd."""

from __future__ import annotations

import sys
import time
from collections.abc import Sequence
from pathlib import Path

from fournines.clients.probes._blocks import POOL

_LIBRARIES = Path(__file__).parent / "ceph_stand_in"


class FakeCeph:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / POOL).mkdir(parents=True)

    def become(self, mode: str) -> float:
        """Set the mode: `up`, `blocked`, `fails` or `loses`. Returns the time of the change."""
        for each in ("blocked", "fails", "loses"):
            (self.folder / each).unlink(missing_ok=True)
        if mode != "up":
            (self.folder / mode).touch()
        return time.monotonic()

    def images(self) -> list[Path]:
        return sorted((self.folder / POOL).iterdir())


class ClientHost:
    """`clock` offsets the host's monotonic clock by that many seconds, which needs a time namespace."""

    def __init__(self, name: str, ceph: FakeCeph, clock: int = 0) -> None:
        self.name = name
        self._ceph = ceph
        self._clock = clock

    def argv(self, command: Sequence[str]) -> list[str]:
        assert command[0] == "python3"
        other = ["unshare", "--time", "--monotonic", str(self._clock), "--fork", "--kill-child"] if self._clock else []
        known = [f"PYTHONPATH={_LIBRARIES}", f"STAND_IN_CEPH={self._ceph.folder}"]
        return ["env", *known, *other, sys.executable, *command[1:]]
