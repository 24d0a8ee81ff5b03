"""Whether the replicas fit after losing a failure domain, according to `nines status` and `nines check`."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.design.checks.ceph import NEARFULL, room
from fournines.services.ceph.onhost.ceph_facts import replicas_fit


@given(
    sizes=st.lists(st.integers(1, 1000).map(float), min_size=2, max_size=8),
    copies=st.integers(1, 4),
    share=st.integers(0, 1500).map(lambda thousandths: thousandths / 1000),  # a cluster holds whole bytes
)
def test_status_agrees_with_the_design_check(sizes: list[float], copies: int, share: float) -> None:
    rest = [NEARFULL * size for size in sorted(sizes)[:-1]]
    fits = replicas_fit(sizes, copies, used=share * sum(rest))
    if len(rest) < copies:
        assert fits is None
        return
    most = room(rest, copies) * copies
    if abs(share * sum(rest) - most) > 1e-6 * most:
        assert fits == (share * sum(rest) < most)


@pytest.mark.parametrize(
    ("sizes", "used", "fits"),
    [
        ([100, 100, 100, 100], 254, True),
        ([100, 100, 100, 100], 256, False),
        # One domain has most of the remaining space, but holds at most one replica of each object.
        ([600, 600, 100, 100], 500, False),
        ([600, 600, 100, 100], 254, True),
        ([100, 100, 100], 1, None),
        # In floating point, three thirds of this add up to less than the whole.
        ([161, 219, 219, 219], 0.101 * 509.15, True),
    ],
)
def test_three_copies(sizes: list[float], used: float, fits: bool | None) -> None:
    assert replicas_fit(sizes, 3, used) is fits


def test_a_cluster_without_a_pool_has_room() -> None:
    assert replicas_fit([1, 1], 0, 0) is True
