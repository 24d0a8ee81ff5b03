"""Maintenance of each kind of host on the populated cloud. Nothing fails, except briefly for what moves."""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Callable, Generator
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any

import pytest
from guest_responses import Responses
from instance_ha_support import RECOVERY_S, wait_recovered
from population_support import assert_only_immovable_guests_stay, guests
from probe_support import failed_requests, probe_during
from running_lab import RunningLab, error_codes, wait_until

from fournines.clients.demo.ask import ask
from fournines.clients.populate import Population
from fournines.drills.faults import named
from fournines.drills.targets import resolve
from fournines.ops.facts import routers

pytestmark = [
    pytest.mark.lab,
    pytest.mark.usefixtures("populated"),
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="a lab needs root: namespaces, mounts and cgroups"),
]

LIVE_MIGRATION_S = 10.0
ROUTER_MOVE_S = 6.0


@contextlib.contextmanager
def ending_maintenance(lab: RunningLab, host: str) -> Generator[None]:
    """Always ends the host's maintenance on exit."""
    try:
        yield
    finally:
        lab.nines("maintain", host, "--done")


def drain(lab: RunningLab, host: str) -> Any:
    """It fails exactly if a guest still runs there."""
    done = lab.nines("maintain", host, "--json", exits=(0, 1), timeout=1200)
    result = json.loads(done.stdout)
    assert done.returncode == any("STILL RUNS" in line for line in result["left"])
    return result


def test_a_compute_host_live_migrates_its_guests(lab: RunningLab, populated: Population) -> None:
    demo = lab.json("demo")
    host, address = demo["host"], IPv4Address(demo["address"])
    before = ask(address, timeout=10)
    responses = Responses(address)
    with ending_maintenance(lab, host):
        with responses.recording():
            result = drain(lab, host)
        assert result["duties"] == ["compute"]
        assert responses.longest_gap < LIVE_MIGRATION_S
        assert_only_immovable_guests_stay(populated, host, result["left"])
        lab.assert_audit_ok()
        again = lab.json("demo")
        assert again["server"] == demo["server"]
        assert again["host"] != host
        after = ask(address, timeout=10)
        assert after.boot_id == before.boot_id, "the guest was rebooted instead of migrated"
        assert lab.json("status", exits=(0, 1))["maintenance"] == {host: ["compute"]}
        assert lab.json("maintain")["maintenance"] == {host: ["compute"]}
        # The other compute host now runs the guest, and must not be drained.
        refusal = lab.nines("maintain", again["host"], exits=(1,)).stderr
        assert error_codes(refusal) == {"MAINTAIN-IN-PROGRESS"}, refusal
        # Idempotent, as needed after a killed run.
        assert drain(lab, host)["in_maintenance"] is True
    assert lab.json("status", exits=(0, 1))["maintenance"] == {}
    assert lab.json("maintain", host, "--done")["duties"] == []
    lab.assert_audit_ok()


def test_the_other_compute_host_moves_all_guests_that_can_move(lab: RunningLab, populated: Population) -> None:
    host = lab.json("demo")["host"]
    with ending_maintenance(lab, host):
        assert_only_immovable_guests_stay(populated, host, drain(lab, host)["left"])
    lab.assert_audit_ok()


def test_a_network_host_fails_over_its_routers(lab: RunningLab, sdk: Any) -> None:
    demo = lab.json("demo")
    (floating,) = sdk.network.ips(floating_ip_address=demo["address"])
    (host,) = routers(lab.views(), lab.cloud)[0][floating.router_id]
    responses = Responses(IPv4Address(demo["address"]))
    with responses.recording():
        with ending_maintenance(lab, host):
            assert lab.json("maintain", host)["duties"] == ["network"]
            views = lab.views()
            facts = views[host].services["neutron-l3"].facts
            assert facts is not None
            assert facts["ready"] == facts["active"] == []
            assert resolve("router", views, lab.cloud) != (host,)
        facts = lab.views()[host].services["neutron-l3"].facts
        assert facts is not None
        assert facts["ready"] != []
        assert facts["active"] == [], "the router must not fail back"
    assert responses.longest_gap < ROUTER_MOVE_S
    lab.assert_audit_ok()


def maintenance_action(lab: RunningLab, host: str, meanwhile: Callable[[], object]) -> Callable[[], None]:
    def action() -> None:
        with ending_maintenance(lab, host):
            lab.nines("maintain", host)
            meanwhile()

    return action


def test_controller_maintenance_loses_no_request(lab: RunningLab, tmp_path: Path) -> None:
    host = lab.vip_holder()
    seen = probe_during(lab, tmp_path, maintenance_action(lab, host, lambda: time.sleep(2)))
    assert failed_requests(seen) == []
    assert lab.vip_holder() != host, "the VIP must move, and not fail back"
    lab.assert_audit_ok()


def test_powering_off_a_storage_host_in_maintenance_loses_no_token(lab: RunningLab, tmp_path: Path) -> None:
    def off_and_on() -> None:
        # Any storage host will do: maintenance has moved everything that it served.
        lab.power("s2").power_off()
        time.sleep(5)
        lab.power("s2").power_on()

    seen = probe_during(lab, tmp_path, maintenance_action(lab, "s2", off_and_on))
    assert failed_requests(seen, "token") == []
    facts = lab.views()["s1"].services["ceph"].facts
    assert facts is not None
    assert facts["noout"] == []
    lab.assert_audit_ok()


def test_two_storage_hosts_at_a_time_are_refused(lab: RunningLab) -> None:
    with ending_maintenance(lab, "s3"):
        lab.nines("maintain", "s3")
        refusal = lab.nines("maintain", "s1", exits=(1,)).stderr
        assert error_codes(refusal) == {"MAINTAIN-IN-PROGRESS"}, refusal
        assert "nines maintain s3 --done" in refusal
    lab.assert_audit_ok()


def test_a_dead_compute_host_does_not_block_a_network_host(lab: RunningLab, populated: Population, sdk: Any) -> None:
    dead = "g1" if lab.json("demo")["host"] == "g2" else "g2"
    victims, fault = guests(populated, dead), named("compute-power-loss")

    def unexplained() -> list[str]:
        """The power loss may change the state of its guests, but neither their data nor anything else."""
        states = {(f"guest/{name}", field) for name in victims for field in ("status", "domains")}
        states |= {(f"port/{name}", "status") for name in victims}
        return [str(each) for each in populated.audit() if (each.resource, each.field) not in states]

    def wait_explained() -> None:
        end = time.monotonic() + RECOVERY_S
        while differences := unexplained():
            assert time.monotonic() < end, differences
            time.sleep(5)

    fault.inject([lab.fleet[dead]])
    try:
        wait_until(lambda: next(sdk.compute.services(host=dead)).is_forced_down, f"the fencing of {dead}", RECOVERY_S)
        with ending_maintenance(lab, "n1"):
            assert lab.json("maintain", "n1")["duties"] == ["network"]
        assert lab.power(dead).power() == "off"
        wait_explained()
    finally:
        fault.heal([lab.fleet[dead]])
    wait_recovered(lab)
    wait_explained()
    # Their owners start the guests that the power loss left without a process.
    populated.build()
    lab.assert_audit_ok()
