"""What a Python program of a host does with its garbage when it ends."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fournines.services.openstack.patches.startup import module

CYCLE = """
import begin, gc, os, {imported}

class Garbage:
    def __del__(self, write=os.write):
        write(1, b"collected")

gc.collect()
one = Garbage()
one.itself = one
del one
"""


@pytest.mark.parametrize(("imported", "said"), [("oslo_service", b""), ("json", b"collected")])
def test_daemons_of_openstack_alone_leave_it(tmp_path: Path, imported: str, said: bytes) -> None:
    (tmp_path / "begin.py").write_text(module())
    (tmp_path / "oslo_service.py").touch()
    argv = [sys.executable, "-Ec", CYCLE.format(imported=imported)]
    assert subprocess.run(argv, cwd=tmp_path, capture_output=True, check=True, timeout=60).stdout == said
