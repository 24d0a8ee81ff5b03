"""Maintenance of each kind of host under load. Nothing fails, except briefly for each guest and router that moves."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Generator
from ipaddress import IPv4Address
from pathlib import Path

import pytest
from guest_responses import Responses
from probe_support import failed_requests, probe_during
from running_lab import RunningLab, error_codes

from fournines.clients.demo.ask import ask
from fournines.drills.targets import resolve

pytestmark = [
    pytest.mark.lab,
    pytest.mark.guests,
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


def test_a_compute_host_live_migrates_its_guest(lab: RunningLab) -> None:
    demo = lab.json("demo")
    host, address = demo["host"], IPv4Address(demo["address"])
    before = ask(address, timeout=10)
    responses = Responses(address)
    with ending_maintenance(lab, host):
        with responses.recording():
            result = lab.json("maintain", host)
        assert result["duties"] == ["compute"]
        assert responses.longest_gap < LIVE_MIGRATION_S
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
        assert lab.json("maintain", host)["in_maintenance"] is True
    assert lab.json("status", exits=(0, 1))["maintenance"] == {}
    assert lab.json("maintain", host, "--done")["duties"] == []


def test_a_network_host_fails_over_its_routers(lab: RunningLab) -> None:
    demo = lab.json("demo")
    (host,) = resolve("router", lab.views(), lab.cloud)
    responses = Responses(IPv4Address(demo["address"]))
    with responses.recording():
        with ending_maintenance(lab, host):
            assert lab.json("maintain", host)["duties"] == ["network"]
            facts = lab.views()[host].services["neutron-l3"].facts
            assert facts is not None
            assert facts["ready"] == facts["active"] == []
            assert resolve("router", lab.views(), lab.cloud) != (host,)
        facts = lab.views()[host].services["neutron-l3"].facts
        assert facts is not None
        assert facts["ready"] != []
        assert facts["active"] == [], "the router must not fail back"
    assert responses.longest_gap < ROUTER_MOVE_S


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


def test_two_storage_hosts_at_a_time_are_refused(lab: RunningLab) -> None:
    with ending_maintenance(lab, "s3"):
        lab.nines("maintain", "s3")
        refusal = lab.nines("maintain", "s1", exits=(1,)).stderr
        assert error_codes(refusal) == {"MAINTAIN-IN-PROGRESS"}, refusal
        assert "nines maintain s3 --done" in refusal
