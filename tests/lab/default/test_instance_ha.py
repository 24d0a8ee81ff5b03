"""A guest is restarted, and never runs twice, when its host loses power or is isolated, or its process is killed."""

from __future__ import annotations

import os
from ipaddress import IPv4Address
from typing import Any

import pytest
from instance_ha_support import disk_counter, guest_processes, wait_for_reboot, wait_recovered
from running_lab import RunningLab, wait_until

from fournines.clients.demo.ask import ask
from fournines.drills.faults import named

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


@pytest.fixture
def demo(lab: RunningLab) -> dict[str, Any]:
    """The running demo guest."""
    return lab.json("demo")


def test_a_host_with_a_hung_agent_keeps_its_guests(lab: RunningLab, demo: dict[str, Any]) -> None:
    """The agent is restarted before the host would be fenced."""
    address, host = IPv4Address(demo["address"]), lab.fleet[demo["host"]]
    before, agent = ask(address, timeout=10), lab.main_pid(host.name, "compute-agent")
    fault = named("freeze").aimed("compute-agent")
    fault.inject([host])
    try:
        wait_until(
            lambda: lab.main_pid(host.name, "compute-agent") not in (agent, "0"), "the agent to be restarted", 45
        )
    finally:
        fault.heal([host])
    wait_recovered(lab)
    assert ask(address, timeout=10).boot_id == before.boot_id


@pytest.mark.parametrize("fault", ["compute-power-loss", "compute-isolate"])
def test_the_guest_of_a_failed_host_is_evacuated_with_its_disk(
    lab: RunningLab, demo: dict[str, Any], fault: str
) -> None:
    address, host = IPv4Address(demo["address"]), lab.fleet[demo["host"]]
    before = ask(address, timeout=10)
    named(fault).inject([host])
    try:
        after = wait_for_reboot(address, before)
        assert disk_counter(after) >= disk_counter(before), "the guest lost its disk"
        assert guest_processes(lab) == {demo["server"]: 1}
        assert lab.power(host.name).power() == "off", "the guest was evacuated from an unfenced host"
    finally:
        named(fault).heal([host])
    wait_recovered(lab)
    assert guest_processes(lab) == {demo["server"]: 1}
    again = lab.json("demo")
    assert again["server"] == demo["server"]
    assert again["host"] != demo["host"]
    assert ask(address, timeout=10).boot_id == after.boot_id, "the old host's return rebooted the guest"


def test_a_killed_guest_is_restarted_on_the_same_host(lab: RunningLab, demo: dict[str, Any]) -> None:
    address, host = IPv4Address(demo["address"]), lab.fleet[demo["host"]]
    before = ask(address, timeout=10)
    named("instance-kill").inject([host])
    after = wait_for_reboot(address, before)
    assert disk_counter(after) >= disk_counter(before)
    assert lab.json("demo")["host"] == demo["host"]
    assert guest_processes(lab) == {demo["server"]: 1}
    wait_recovered(lab)
