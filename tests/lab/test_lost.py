"""Controllers that lose power while another one is dead, on the standing lab."""

from __future__ import annotations

import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from standing_lab import Standing, until

from fournines.errors import HostError

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def status(standing: Standing, host: str) -> str:
    """As its member's health server tells it; empty while the host is on its way."""
    try:
        return standing.on(host, "sh", "-c", "curl -s -m 2 http://$(hostname):9200/synced").strip()
    except HostError:
        return ""


def members(standing: Standing, host: str) -> int:
    """Of the component that its member is in."""
    said = standing.on(host, "mariadb", "-N", "-B", "-e", "SHOW STATUS LIKE 'wsrep_cluster_size'")
    return int(said.split()[1])


def serve(standing: Standing, *hosts: str) -> None:
    for host in hosts:
        until(lambda name=host: status(standing, name) == "running Primary Synced", f"the database on {host}", 420)


@pytest.fixture
def mended(standing: Standing) -> Iterator[Standing]:
    """All controllers are on again, and well."""
    yield standing
    for host in ("c1", "c2", "c3"):
        standing.power(host).power_on()
    standing.well(600)


def test_the_database_does_not_wait_for_a_controller_in_repair(mended: Standing) -> None:
    """c3 lost its power for a moment, and both waited for c1, which had been off before."""
    mended.power("c1").power_off()
    # Until they have noticed, c1 may hold what they do not, and they would be right to wait for it.
    until(lambda: members(mended, "c2") == 2, "c2 and c3 to go on without c1")
    serve(mended, "c2", "c3")
    mended.power("c3").power_off()
    # Back before that, c3 would still be fenced by the two that had a quorum, and in a lab stay off.
    until(lambda: "non-Primary" in status(mended, "c2"), "c2 to be alone")
    mended.power("c3").power_on()
    serve(mended, "c2", "c3")


def test_who_is_dead_after_a_blackout_is_given_up_by_a_human_alone(mended: Standing) -> None:
    with ThreadPoolExecutor() as pool:
        for off in [pool.submit(mended.power(host).power_off) for host in ("c1", "c2", "c3")]:
            off.result()
        for on in [pool.submit(mended.power(host).power_on) for host in ("c1", "c2")]:
            on.result()
    for host in ("c1", "c2"):
        until(lambda name=host: status(mended, name).endswith("no response from c3"), f"{host} to wait for c3", 300)
    mended.nines("lost", "c3", timeout=900)
    serve(mended, "c1", "c2")
    mended.power("c3").power_on()
    serve(mended, "c3")
