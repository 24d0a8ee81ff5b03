"""Which Python programs on a host skip the garbage collection at exit."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fournines.services.openstack.patches.startup import startup_source

CYCLE = """
import startup, gc, os, {imported}

class Garbage:
    def __del__(self, write=os.write):
        write(1, b"collected")

gc.collect()
one = Garbage()
one.itself = one
del one
"""


@pytest.mark.parametrize(("imported", "output"), [("oslo_service", b""), ("json", b"collected")])
def test_only_openstack_daemons_skip_the_collection(tmp_path: Path, imported: str, output: bytes) -> None:
    (tmp_path / "startup.py").write_text(startup_source())
    (tmp_path / "oslo_service.py").touch()
    argv = [sys.executable, "-Ec", CYCLE.format(imported=imported)]
    assert subprocess.run(argv, cwd=tmp_path, capture_output=True, check=True, timeout=60).stdout == output
