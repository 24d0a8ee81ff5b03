"""The pool's usage, derived from the output of `ceph df`."""

from __future__ import annotations

import pytest

from fournines.services.openstack.patches.onhost.nova_pool import pool_info

CEPH_DF = {
    "stats": {"total_bytes": 60, "total_avail_bytes": 50},
    "pools": [
        {"name": "images", "stats": {"max_avail": 1, "bytes_used": 2}},
        {"name": "vms", "stats": {"max_avail": 16, "bytes_used": 3}},
    ],
}


def test_free_space_accounts_for_replication() -> None:
    assert pool_info("vms", CEPH_DF) == {"total": 60, "free": 16, "used": 3}


def test_a_missing_pool_is_an_error() -> None:
    with pytest.raises(LookupError, match="volumes"):
        pool_info("volumes", CEPH_DF)
