"""How much room imports get, and which staged files are deleted."""

import os
import time
from types import SimpleNamespace
from uuid import UUID

import pytest

from fournines.services.openstack.onhost.glance_staging_mount import size
from fournines.services.openstack.onhost.glance_staging_sweep import sweep

GIB, HOUR = 1 << 30, 3600


@pytest.mark.parametrize(
    ("wanted", "free", "taken"), [(0, 9, 0.25), (0, 50, 10), (0, 900, 50), (0.5, 1, 0.5), (300, 900, 300)]
)
def test_most_of_the_disk_stays_free(wanted, free, taken):
    assert size(wanted, free * GIB) == taken * GIB


def test_a_size_that_would_crowd_the_database_is_refused():
    with pytest.raises(SystemExit, match=r"staging_gigabytes: 51 is over half of the 100\.0 GiB free"):
        size(51, 100 * GIB)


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
