"""Aggregates and hints bind new guests, and strand no existing one."""

import random

import pytest

from fournines.services.openstack.nova.onhost.filter_rules import SCOPE, aggregate_specs, hinted, ignored_property

HOSTS = [{"a"}, {"b", "c"}, set()]


@pytest.mark.parametrize(
    ("key", "of_new", "of_existing"),
    [
        (f"{SCOPE}ssd", True, True),
        ("ssd", True, True),
        (f"{SCOPE}misspelt", True, False),
        ("group_policy", False, False),
        ("hw:ssd", False, False),
    ],
)
def test_extra_specs_that_aggregates_must_match(key, of_new, of_existing):
    def counts(new):
        return aggregate_specs({key: "true"}, {"ssd"}.__contains__, lambda: new) == {key: "true"}

    assert (counts(True), counts(False)) == (of_new, of_existing)


@pytest.mark.parametrize(
    ("hints", "of_new", "of_existing"),
    [
        ({"same_host": ["b", "gone"]}, [1], [1]),
        ({"different_host": ["a", "b"]}, [2], [2]),
        ({"same_host": ["gone"]}, [], [0, 1, 2]),
        ({"same_host": ["b"], "different_host": ["c"]}, [], [0, 1, 2]),
        ({"query": ['[">=", "$free_ram_mb", 1024]']}, [], [0, 1, 2]),
        ({"build_near_host_ip": ["10.0.0.1"], "different_host": ["a"]}, [], [1, 2]),
        ({"query": [], "same_host": [], "group": ["any"]}, [0, 1, 2], [0, 1, 2]),
    ],
)
def test_hosts_that_pass_the_hints(hints, of_new, of_existing):
    passing = [[index for index, ok in enumerate(hinted(hints, HOSTS, new=new)) if ok] for new in (True, False)]
    assert passing == [of_new, of_existing]


def test_no_hint_leaves_an_existing_guest_without_a_host():
    chance = random.Random(0)
    for _ in range(500):
        hints = {name: chance.sample("abcd", chance.randrange(3)) for name in ("same_host", "different_host", "query")}
        assert any(hinted(hints, chance.sample(HOSTS, chance.randint(1, 3)), new=False)), hints


@pytest.mark.parametrize(
    ("image", "flavor", "can_pin", "named"),
    [
        ({}, {}, False, ""),
        ({"os_secure_boot": "required"}, {}, True, "hw_firmware_type=uefi"),
        ({"os_secure_boot": "required", "hw_firmware_type": "uefi"}, {}, False, ""),
        ({"os_secure_boot": "optional"}, {}, False, ""),
        ({"hw_cpu_policy": "dedicated"}, {}, False, "dedicated CPUs"),
        ({"hw_cpu_policy": "dedicated"}, {}, True, ""),
        ({"hw_cpu_policy": "dedicated"}, {"hw:cpu_policy": "dedicated"}, False, ""),
    ],
)
def test_an_image_is_refused_only_if_its_demand_would_be_ignored(image, flavor, can_pin, named):
    reason = ignored_property(image, flavor, can_pin=can_pin)
    assert named in reason if named else not reason
