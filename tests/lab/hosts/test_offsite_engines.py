"""The hosts' copies of RBD images and buckets, against Debian's Ceph and restic. No cloud is needed."""

import os
import shutil

import offsite_store
import pytest
from running_lab import REPOSITORY, SUPPORT

from fournines.programs import bundle

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a sandbox needs root: namespaces and mounts"),
]

CHECKS = (
    *("random_histories", "increments", "deletions", "damage", "tags_and_expiry", "workers"),
    *("buckets", "odd_objects", "locked_objects", "format_1", "lock"),
)


@pytest.fixture(scope="module")
def box(lab_state, tmp_path_factory):
    with offsite_store.with_program(tmp_path_factory.mktemp("offsite")) as box:
        for name in ("offsite.tar.xz", "offsite.json"):
            shutil.copy(REPOSITORY / "tests/formats/25ea30bf" / name, box.path(f"/srv/{name}"))
        yield box


@pytest.mark.parametrize("check", CHECKS)
def test_copies_are_exact(box, check):
    box.write("/srv/checks.py", bundle(SUPPORT / "offsite_engine_checks.py"))
    print(box.run("python3", "/srv/checks.py", check))
