"""Which staged files are deleted."""

import os
import time
from types import SimpleNamespace
from uuid import UUID

import pytest

from fournines.services.openstack.onhost.glance_staging_sweep import sweep

HOUR = 3600


@pytest.mark.parametrize("suffix", ["", ".raw"])
@pytest.mark.parametrize(
    ("status", "idle_s", "stays"),
    [
        ("uploading", 5 * HOUR, True),
        ("uploading", 7 * HOUR, False),
        ("importing", 7 * HOUR, True),
        ("queued", 0, True),
        ("queued", 90, False),
        ("active", 90, False),
        (None, 90, False),
    ],
)
def test_only_data_that_nothing_will_import_is_deleted(tmp_path, suffix, status, idle_s, stays):
    image = str(UUID(int=1))
    staged, stamp = tmp_path / f"{image}{suffix}", tmp_path / ".fournines-gigabytes"
    for file in (staged, stamp):
        file.touch()
        os.utime(file, (time.time() - idle_s,) * 2)
    rows = {image: [{"status": status}] if status else []}
    sweep(tmp_path, SimpleNamespace(rows=lambda service, query, name: rows[name]))
    assert (staged.exists(), stamp.exists()) == (stays, True)
