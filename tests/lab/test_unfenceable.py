"""A compute host that dies together with its BMC: its guest stays down until the operator confirms that it is off."""

from __future__ import annotations

from ipaddress import IPv4Address
from typing import Any

from standing_lab import Standing, error_codes, status_lines, until
from test_instance_ha import BOUND_S, booted_anew, counted, processes, well
from test_instance_ha import pytestmark as pytestmark

from fournines.clients.demo.ask import ask
from fournines.drills.faults import Fault, named
from fournines.drills.targets import means


def equipped(standing: Standing, name: str, host: str) -> Fault:
    return named(name).equipped(means(standing.cloud, standing.fleet, standing.state.vault(), {}), [host])


def instance_ha(standing: Standing) -> dict[str, Any]:
    """The facts of its running copy."""
    members = [view.services.get("instance-ha") for view in standing.views().values()]
    return next((dict(each.facts) for each in members if each and each.facts and each.facts["runs"]), {})


def seen(standing: Standing, host: str) -> dict[str, Any]:
    return next((each for each in instance_ha(standing).get("hosts", ()) if each["name"] == host), {})


def assert_lost_is_refused(standing: Standing, host: str) -> None:
    refusal = standing.nines("lost", host, exits=(1,)).stderr
    assert error_codes(refusal) & {"LOST-HOST-REACHABLE", "LOST-HOST-POWERED-ON"}, refusal
    assert f"{host} is on" in refusal


def await_failed_fence(standing: Standing, host: str) -> None:
    def named_by_status() -> bool:
        status = standing.json("status", exits=(0, 1))
        failed = [line for line in status_lines(status, "INSTANCE-HA-FENCE-FAILED") if line in status["problems"]]
        return any(f"nines lost {host}" in line for line in failed)

    until(named_by_status, f"status names nines lost {host}", BOUND_S)
    assert not seen(standing, host)["barred"], "it was given up without a fence or a confirmation"


def test_the_guest_returns_after_a_confirmation_that_holds_for_one_outage(standing: Standing) -> None:
    demo = standing.json("demo")
    address, name = IPv4Address(demo["address"]), demo["host"]
    before, hosts = ask(address, timeout=10), [standing.fleet[name]]
    assert_lost_is_refused(standing, name)

    fault = equipped(standing, "power-and-bmc-loss", name)
    fault.inject(hosts)
    try:
        await_failed_fence(standing, name)
        assert not processes(standing), "the guest was started elsewhere without a fence"
        assert standing.json("lost", name)["lost"] == [name]
        until(lambda: seen(standing, name).get("confirmed", False), "instance HA has the confirmation", 60)
        after = booted_anew(address, before)
        assert counted(after) >= counted(before), "it has another disk"
        assert processes(standing) == {demo["server"]: 1}
    finally:
        fault.heal(hosts)
    back(standing, name)

    fault.inject(hosts)
    try:
        await_failed_fence(standing, name)
    finally:
        fault.heal(hosts)
    back(standing, name)
    assert processes(standing) == {demo["server"]: 1}
    assert ask(address, timeout=10).boot_id == after.boot_id


def test_a_host_that_is_only_cut_off_cannot_be_confirmed(standing: Standing) -> None:
    demo = standing.json("demo")
    address, name = IPv4Address(demo["address"]), demo["host"]
    before, hosts = ask(address, timeout=10), [standing.fleet[name]]
    bmc, isolation = equipped(standing, "fence-device-dead", name), named("compute-isolate")
    bmc.inject(hosts)
    try:
        isolation.inject(hosts)
        await_failed_fence(standing, name)
        assert_lost_is_refused(standing, name)
        assert not seen(standing, name)["confirmed"]
        assert ask(address, timeout=10).boot_id == before.boot_id
    finally:
        isolation.heal(hosts)
        bmc.heal(hosts)
    back(standing, name)
    assert processes(standing) == {demo["server"]: 1}


def back(standing: Standing, host: str) -> None:
    """A fence that was under way may reach the BMC after the heal, and leave the host off."""

    def admitted() -> bool:
        standing.nines("power", "on", host, exits=(0, 5))
        found = seen(standing, host)
        return bool(found) and found["answers"] and found["admitted"] and not found["barred"]

    until(admitted, f"{host} is admitted again", BOUND_S)
    well(standing)
