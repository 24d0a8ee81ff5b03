"""Controllers that lose power while another controller is dead."""

from __future__ import annotations

import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from running_lab import RunningLab, wait_until

from fournines.errors import HostError

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def status(lab: RunningLab, host: str) -> str:
    """The member's status from its health server; empty while the host is unreachable."""
    try:
        return lab.on(host, "sh", "-c", "curl -s -m 2 http://$(hostname):9200/synced").strip()
    except HostError:
        return ""


def cluster_size(lab: RunningLab, host: str) -> int:
    """The size of the Galera component that the host's member is in."""
    output = lab.on(host, "mariadb", "-N", "-B", "-e", "SHOW STATUS LIKE 'wsrep_cluster_size'")
    return int(output.split()[1])


def wait_synced(lab: RunningLab, *hosts: str) -> None:
    for host in hosts:
        wait_until(lambda name=host: status(lab, name) == "running Primary Synced", f"the database on {host}", 420)


@pytest.fixture
def restored_lab(lab: RunningLab) -> Iterator[RunningLab]:
    """Powers all controllers on afterwards, and waits until the cloud is healthy."""
    yield lab
    for host in ("c1", "c2", "c3"):
        lab.power(host).power_on()
    lab.wait_healthy(600)


def test_the_database_does_not_wait_for_a_controller_in_repair(restored_lab: RunningLab) -> None:
    """c3 loses power briefly. c2 and c3 must not wait for c1, which left the cluster earlier."""
    restored_lab.power("c1").power_off()
    # Until they have evicted c1, it may be ahead of them, and waiting for it would be correct.
    wait_until(lambda: cluster_size(restored_lab, "c2") == 2, "c2 and c3 to evict c1")
    wait_synced(restored_lab, "c2", "c3")
    restored_lab.power("c3").power_off()
    # If c3 returned sooner, it would still be fenced, and in a lab it would stay off.
    wait_until(lambda: "non-Primary" in status(restored_lab, "c2"), "c2 to lose quorum")
    restored_lab.power("c3").power_on()
    wait_synced(restored_lab, "c2", "c3")


def test_only_the_operator_gives_up_a_controller_after_a_blackout(restored_lab: RunningLab) -> None:
    with ThreadPoolExecutor() as pool:
        for off in [pool.submit(restored_lab.power(host).power_off) for host in ("c1", "c2", "c3")]:
            off.result()
        for on in [pool.submit(restored_lab.power(host).power_on) for host in ("c1", "c2")]:
            on.result()
    for host in ("c1", "c2"):
        wait_until(
            lambda name=host: status(restored_lab, name).endswith("no response from c3"), f"{host} to wait for c3", 300
        )
    restored_lab.nines("lost", "c3", "--yes", timeout=900)
    wait_synced(restored_lab, "c1", "c2")
    restored_lab.power("c3").power_on()
    wait_synced(restored_lab, "c3")
