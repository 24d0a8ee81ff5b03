"""The RabbitMQ cluster when a broker is unresponsive or stopped."""

from __future__ import annotations

import os
import time

import pytest
from running_lab import RunningLab

from fournines.drills.faults import named

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(600),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def form_cluster(lab: RunningLab, *hosts: str) -> bool:
    """Whether each of these brokers reports exactly these as running, and no partition."""
    views = lab.views()
    facts = [views[host].services["rabbitmq"].facts or {} for host in hosts]
    return all(each.get("running") == [*hosts] and each.get("partitions") == [] for each in facts)


def test_a_partition_heals_after_a_frozen_broker_resumes(
    lab: RunningLab,
) -> None:
    fault, target = named("freeze").aimed("rabbitmq"), [lab.fleet["c1"]]
    end = time.monotonic() + 60
    fault.inject(target)
    try:
        while not form_cluster(lab, "c2", "c3"):
            assert time.monotonic() < end, "the other brokers did not evict c1"
            time.sleep(0.5)
    finally:
        fault.heal(target)
    end = time.monotonic() + 120
    while not form_cluster(lab, "c1", "c2", "c3"):
        assert time.monotonic() < end, lab.nines("status", exits=(0, 1)).stdout
        time.sleep(1)


def test_status_of_a_stopped_broker_leaves_no_epmd(lab: RunningLab) -> None:
    lab.on("c1", "systemctl", "stop", "rabbitmq-server", "epmd.socket", "epmd.service")
    try:
        assert lab.views()["c1"].services["rabbitmq"].facts["running"] == []
        assert "epmd" not in lab.on("c1", "ps", "-eo", "comm=").split()
    finally:
        lab.on("c1", "systemctl", "start", "--no-block", "epmd.socket", "rabbitmq-server")
    lab.wait_healthy()
