"""An OSD that aborts repeatedly stays down long enough to be marked out."""

import pytest

from fournines.services.ceph.onhost.ceph_osd_backoff import held_until


@pytest.mark.parametrize(
    ("aborts", "until"),
    [
        ([10, 20], 0),
        ([10, 1000, 2000, 3000], 0),
        ([10, 20, 30], 930),
        ([10, 20, 30, 1000], 2800),
        ([10, 20, 30, 1000, 3000], 6600),
        ([10, 20, 30, 5000], 0),
        (range(100), 99 + 86400),
    ],
)
def test_the_hold_doubles_until_the_osd_is_stable(aborts, until):
    assert held_until(aborts) == until
