"""The marker `needs`, for a unit test that cannot run as any user on any Linux machine with Python.

Its arguments are "root" and names of programs. `scripts/test` leaves such tests out, and `scripts/test --system`
installs the programs and runs them.
"""

import os
import shutil

import pytest

_PATH = f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"


def skip_unless_met(item):
    wanted = {each for marker in item.iter_markers("needs") for each in marker.args}
    missing = sorted(each for each in wanted if not _present(each))
    if missing:
        pytest.skip(f"needs {', '.join(missing)}")


def _present(name):
    if name == "root":
        return os.geteuid() == 0
    return shutil.which(name, path=_PATH) is not None
