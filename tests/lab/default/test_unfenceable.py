"""A compute host that dies together with its BMC: its guest stays down until the operator confirms that it is off."""

from __future__ import annotations

import os
from ipaddress import IPv4Address
from typing import Any

import pytest
from instance_ha_support import RECOVERY_S, disk_counter, guest_processes, wait_for_reboot, wait_recovered
from running_lab import RunningLab, error_codes, status_lines, wait_until

from fournines.clients.demo.ask import ask
from fournines.drills.faults import Fault, named
from fournines.drills.targets import means

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]


def equipped(lab: RunningLab, name: str, host: str) -> Fault:
    return named(name).equipped(means(lab.cloud, lab.fleet, lab.state.vault(), {}), [host])


def instance_ha(lab: RunningLab) -> dict[str, Any]:
    """The facts of the running instance HA daemon."""
    members = [view.services.get("instance-ha") for view in lab.views().values()]
    return next((dict(each.facts) for each in members if each and each.facts and each.facts["runs"]), {})


def host_state(lab: RunningLab, host: str) -> dict[str, Any]:
    return next((each for each in instance_ha(lab).get("hosts", ()) if each["name"] == host), {})


def assert_lost_is_refused(lab: RunningLab, host: str) -> None:
    refusal = lab.nines("lost", host, "--yes", exits=(1,)).stderr
    assert error_codes(refusal) & {"LOST-HOST-REACHABLE", "LOST-HOST-POWERED-ON"}, refusal
    assert f"{host} is on" in refusal


def await_failed_fence(lab: RunningLab, host: str) -> None:
    def named_by_status() -> bool:
        status = lab.json("status", exits=(0, 1))
        failed = [line for line in status_lines(status, "INSTANCE-HA-FENCE-FAILED") if line in status["problems"]]
        return any(f"nines lost {host}" in line for line in failed)

    wait_until(named_by_status, f"the status to suggest nines lost {host}", RECOVERY_S)
    assert not host_state(lab, host)["barred"], "the host was blocked without a fence or a confirmation"


def test_the_guest_is_evacuated_after_a_confirmation_valid_for_one_outage(lab: RunningLab) -> None:
    demo = lab.json("demo")
    address, name = IPv4Address(demo["address"]), demo["host"]
    before, hosts = ask(address, timeout=10), [lab.fleet[name]]
    assert_lost_is_refused(lab, name)

    fault = equipped(lab, "power-and-bmc-loss", name)
    fault.inject(hosts)
    try:
        await_failed_fence(lab, name)
        assert not guest_processes(lab), "the guest was started elsewhere without a fence"
        assert lab.json("lost", name, "--yes")["lost"] == [name]
        wait_until(lambda: host_state(lab, name).get("confirmed", False), "instance HA to receive the confirmation", 60)
        after = wait_for_reboot(address, before)
        assert disk_counter(after) >= disk_counter(before), "the guest lost its disk"
        assert guest_processes(lab) == {demo["server"]: 1}
    finally:
        fault.heal(hosts)
    readmit(lab, name)

    fault.inject(hosts)
    try:
        await_failed_fence(lab, name)
    finally:
        fault.heal(hosts)
    readmit(lab, name)
    assert guest_processes(lab) == {demo["server"]: 1}
    assert ask(address, timeout=10).boot_id == after.boot_id


def test_an_isolated_host_cannot_be_confirmed_off(lab: RunningLab) -> None:
    demo = lab.json("demo")
    address, name = IPv4Address(demo["address"]), demo["host"]
    before, hosts = ask(address, timeout=10), [lab.fleet[name]]
    bmc, isolation = equipped(lab, "fence-device-dead", name), named("compute-isolate")
    bmc.inject(hosts)
    try:
        isolation.inject(hosts)
        await_failed_fence(lab, name)
        assert_lost_is_refused(lab, name)
        assert not host_state(lab, name)["confirmed"]
        assert ask(address, timeout=10).boot_id == before.boot_id
    finally:
        isolation.heal(hosts)
        bmc.heal(hosts)
    readmit(lab, name)
    assert guest_processes(lab) == {demo["server"]: 1}


def readmit(lab: RunningLab, host: str) -> None:
    """Power the host on until it is admitted. A fence in progress may reach the BMC after the heal."""

    def admitted() -> bool:
        lab.nines("power", "on", host, exits=(0, 5))
        found = host_state(lab, host)
        return bool(found) and found["answers"] and found["admitted"] and not found["barred"]

    wait_until(admitted, f"{host} to be admitted again", RECOVERY_S)
    wait_recovered(lab)
