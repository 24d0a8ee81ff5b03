"""Nova learns how full its pool is as `ceph df` would have told it."""

from __future__ import annotations

import pytest

from fournines.services.openstack.patches.onhost.nova_pool import pool_info

SAID = {
    "stats": {"total_bytes": 60, "total_avail_bytes": 50},
    "pools": [
        {"name": "images", "stats": {"max_avail": 1, "bytes_used": 2}},
        {"name": "vms", "stats": {"max_avail": 16, "bytes_used": 3}},
    ],
}


def test_free_is_what_fits_with_all_copies() -> None:
    assert pool_info("vms", SAID) == {"total": 60, "free": 16, "used": 3}


def test_a_pool_that_is_not_there_is_an_error() -> None:
    with pytest.raises(LookupError, match="no pool volumes"):
        pool_info("volumes", SAID)
