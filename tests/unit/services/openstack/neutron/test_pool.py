"""The longest free address range."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Network

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.cli.clouds import load
from fournines.services.openstack.neutron.pool import free_range, pool

NETWORK = IPv4Network("10.72.3.0/28")
HOSTS = tuple(NETWORK.hosts())


def floating(name: str) -> tuple[IPv4Address, IPv4Address]:
    cloud = load(name)
    return pool(cloud, cloud.provider_networks["external"])


def test_the_cloud_files_range_overrides_the_computed_one() -> None:
    assert floating("metal-example") == (IPv4Address("203.0.113.64"), IPv4Address("203.0.113.250"))
    assert floating("racks") == (IPv4Address("203.0.113.24"), IPv4Address("203.0.113.254"))


def test_the_range_starts_after_the_last_host() -> None:
    taken = [IPv4Address(f"10.72.3.{last}") for last in (1, 3, 4)]
    assert free_range(NETWORK, taken) == (IPv4Address("10.72.3.5"), IPv4Address("10.72.3.14"))


@given(st.sets(st.sampled_from([*HOSTS, NETWORK.network_address, NETWORK.broadcast_address, IPv4Address("192.0.2.1")])))
def test_the_range_is_free_and_the_longest(taken: set[IPv4Address]) -> None:
    free = [each not in taken for each in HOSTS]
    if not any(free):
        with pytest.raises(ValueError, match=r"no address of 10\.72\.3\.0/28 is free"):
            free_range(NETWORK, taken)
        return
    first, last = free_range(NETWORK, taken)
    assert first in HOSTS
    assert last in HOSTS
    assert all(each not in taken for each in HOSTS if first <= each <= last)
    longest = max(len(run) for run in "".join("x" if each else " " for each in free).split())
    assert int(last) - int(first) + 1 == longest
