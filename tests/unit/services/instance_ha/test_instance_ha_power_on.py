from dataclasses import replace

import pytest

from fournines.services.instance_ha.onhost.instance_ha_rule import Compute, to_power_on

EVACUATED = Compute("g1", answers=False, fenced=True, barred=True)


def test_an_evacuated_host_is_powered_on_once_a_day():
    assert [to_power_on([EVACUATED], last) for last in ({}, {"g1": 86399}, {"g1": 86400})] == [["g1"], [], ["g1"]]


@pytest.mark.parametrize("field", ["waiting", "moving", "unclear", "confirmed", "maintained", "fenced", "barred"])
def test_no_other_host_is(field):
    value = getattr(EVACUATED, field)
    assert to_power_on([replace(EVACUATED, **{field: ("guest",) if value == () else not value})], {}) == []
