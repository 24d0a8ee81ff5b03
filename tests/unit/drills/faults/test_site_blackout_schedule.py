import random

import pytest

from fournines.drills.faults.site_blackout import schedule


@pytest.mark.parametrize("count", [1, 2, 3, 10])
def test_every_host_returns_once_within_the_period(count):
    names = [f"h{number}" for number in range(count)]
    orders = set()
    for seed in range(20):
        times, order = zip(*schedule(names, 240, random.Random(seed)), strict=True)
        assert sorted(order) == names
        assert [*times] == sorted(times)
        assert (times[0], times[-1]) == (0, 240 if count > 1 else 0)
        orders.add(order)
    assert len(orders) > 1 or count == 1
