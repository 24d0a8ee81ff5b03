"""The brokers' cluster, when one of them is silent for a moment and comes back."""

from __future__ import annotations

import os
import time

import pytest
from standing_lab import Standing

from fournines.drills.faults import named

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(600),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def together(standing: Standing, *hosts: str) -> bool:
    """Whether each of these brokers says that they run, they alone, and that nobody is parted from it."""
    views = standing.views()
    facts = [views[host].services["rabbitmq"].facts or {} for host in hosts]
    return all(said.get("running") == [*hosts] and said.get("partitions") == [] for said in facts)


def test_a_broker_that_was_silent_for_long_enough_to_be_given_up_is_no_longer_parted_from_the_others(
    standing: Standing,
) -> None:
    fault, target = named("freeze").aimed("rabbitmq"), [standing.fleet["c1"]]
    end = time.monotonic() + 60
    fault.inject(target)
    try:
        while not together(standing, "c2", "c3"):
            assert time.monotonic() < end, "the others do not give it up"
            time.sleep(0.5)
    finally:
        fault.heal(target)
    end = time.monotonic() + 120
    while not together(standing, "c1", "c2", "c3"):
        assert time.monotonic() < end, standing.nines("status", exits=(0, 1)).stdout
        time.sleep(1)
