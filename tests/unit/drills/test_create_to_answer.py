"""The create-to-answer probe, against a real server that fakes Nova, Neutron and the guest."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine
from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import pytest
from fake_cloud import FakeCloud, within
from fake_guests import Guest
from test_drill_run import Stop, cloud, run_of, views

from fournines.cli.clouds import load
from fournines.clients.demo.find import Guest as Demo
from fournines.clients.prober import cleanup, selection
from fournines.clients.prober import samples as sampled
from fournines.clients.prober.run import Beat, Plan
from fournines.clients.prober.selection import probes_of
from fournines.clients.probes import ProbeError, Session, api_probe, catalogue, describe
from fournines.clients.probes._cleanup import undo
from fournines.clients.probes.create_to_answer import CreateToAnswer
from fournines.clients.verify.run import Verified
from fournines.deploy.inspect import HostView
from fournines.drills.faults import named
from fournines.drills.fleet import ProbeFleet
from fournines.drills.targets import NO_TARGET
from fournines.errors import DrillError
from fournines.model.cloud import Endpoint, Placement
from fournines.model.networks import ProviderNetwork
from fournines.model.strategies import ACTIVE_ACTIVE

NAME = "create-to-answer"
DEMO = Demo("127.0.0.1", "192.168.172.17", "d1", "g1")


def once(session: Session) -> Coroutine[Any, Any, str | None]:
    return api_probe(NAME).once(session, 7)


def test_the_guest_is_created_answers_and_is_deleted(keystone: FakeCloud) -> None:
    other = Guest("fournines-probe-70", {})
    keystone.guests.servers[other.id] = other
    within(keystone, once)
    (made,) = [each for each in keystone.guests.servers.values() if each is not other]
    assert made.asked == {
        "name": "fournines-probe-7",
        "flavorRef": "f1",
        "imageRef": "i1",
        "networks": [{"uuid": "n1"}],
        "security_groups": [{"name": "g1"}],
    }
    posted = [path for method, path, _ in keystone.requests if method == "POST"]
    assert posted == ["/v3/auth/tokens", "/v2.1/servers", "/v2.0/floatingips"], "nothing is retried"
    within(keystone, lambda session: undo(session, 7))
    assert keystone.guests.names == {other.name}, "another request's guest is untouched"


def test_a_rejected_create_and_a_failed_guest_are_errors(keystone: FakeCloud) -> None:
    keystone.guests.refuses = 403
    with pytest.raises(ProbeError, match=r"status 403: .*Quota exceeded"):
        within(keystone, once)
    assert keystone.guests.asked == 1
    keystone.guests.refuses, keystone.guests.fails = 0, "No valid host was found."
    with pytest.raises(ProbeError, match=r"guest ERROR: No valid host was found\."):
        within(keystone, once)
    within(keystone, lambda session: undo(session, 7))
    assert keystone.guests.names == set()


def test_a_failed_status_poll_does_not_fail_the_request(keystone: FakeCloud) -> None:
    keystone.guests.boots_s = 1.5

    async def disturbed(session: Session) -> None:
        attempt = asyncio.create_task(once(session))
        while not keystone.guests.addresses:
            await asyncio.sleep(0.01)
        await asyncio.to_thread(keystone.become, "error")
        await asyncio.sleep(2.5)
        await asyncio.to_thread(keystone.become, "up")
        await attempt

    within(keystone, disturbed)
    polls = [path for method, path, _ in keystone.requests if method == "GET" and path.startswith("/v2.1/servers/")]
    assert polls, "the guest was polled while it booted"


def test_a_timeout_reports_the_address_and_guest_status(keystone: FakeCloud) -> None:
    keystone.guests.boots_s = 60
    with pytest.raises(TimeoutError) as caught:
        within(keystone, once, deadline=5)
    kind, detail = describe(caught.value)
    assert kind == "deadline"
    assert "127.0.0.1:" in detail
    assert "BUILD" in detail


def test_timed_out_guests_are_deleted_before_the_prober_exits(keystone: FakeCloud, tmp_path: Path) -> None:
    keystone.guests.boots_s = 600
    keystone.guests.stays = True
    beats = (Beat(probe=NAME, interval_s=1, deadline_s=2),)
    plan = Plan(api=keystone.api(), beats=beats, samples=tmp_path / "samples.jsonl")
    with ProbeFleet(plan) as fleet:
        until = time.monotonic() + 60
        while not fleet.new_samples() or keystone.guests.asked < 3:
            assert time.monotonic() < until
            time.sleep(0.02)
        assert keystone.guests.servers, "the cleanup is not part of the timed request"
        keystone.guests.stays = False
        fleet.stop()
    samples = sampled.read(plan.samples)
    assert {sample.error for sample in samples} == {"deadline"}
    assert 3 <= keystone.guests.asked <= len(samples), "at most one create per sample"
    assert keystone.guests.names == set()


def test_leftovers_of_a_killed_prober_are_found_by_name(keystone: FakeCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("fournines-probe-0", "fournines-probe-31", "nines-demo", "fournines-watch-2", "my fournines-probe-1"):
        guest = Guest(name, {})
        keystone.guests.servers[guest.id] = guest
    assert cleanup.remove(keystone.api()) == 2
    assert keystone.guests.names == {"nines-demo", "fournines-watch-2", "my fournines-probe-1"}
    assert cleanup.remove(keystone.api()) == 0
    keystone.guests.stays = True
    monkeypatch.setattr(selection, "_BOUND_S", 3)
    with pytest.raises(DrillError, match=r"deadline .*/v2.1/servers/"):
        cleanup.remove(keystone.api(names="fournines-watch"))
    keystone.become("error")
    with pytest.raises(DrillError, match="status 503"):
        cleanup.remove(keystone.api())


def test_the_probe_is_opt_in() -> None:
    lab = load("lab")
    assert NAME in catalogue()
    assert NAME not in {probe.name for probe in probes_of(lab)}
    both = [probe.name for probe in probes_of(lab, [NAME])]
    assert set(both) == {probe.name for probe in probes_of(lab)} | {NAME}
    for wrong in ("create-to-anser", "token"):
        with pytest.raises(DrillError, match=wrong) as caught:
            probes_of(lab, [wrong])
        assert f"attach, {NAME}" in caught.value.remedy
    bare = replace(lab, hosts=tuple(host for host in lab.hosts if "compute" not in host.roles))
    with pytest.raises(DrillError) as caught:
        probes_of(bare, [NAME])
    assert not any(name in caught.value.remedy for name in ("attach", NAME))


@pytest.fixture
def drilled(keystone: FakeCloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Any]:
    """Runs a drill with the probe (interval 2 s, deadline 20 s) on a cloud with Keystone and Nova."""
    monkeypatch.setattr(CreateToAnswer, "interval_s", 2)
    monkeypatch.setattr(CreateToAnswer, "deadline_s", 20)
    roles = frozenset({"compute", "network", "storage"})
    base = cloud()
    hosts = tuple(replace(host, roles=roles) for host in base.hosts)
    nova = Placement("nova", ACTIVE_ACTIVE, hosts, (), (Endpoint("nova", 8774),))
    kept = {name: replace(base.services[name], hosts=hosts) for name in ("pacemaker", "galera", "keystone")}
    external = ProviderNetwork("external", "external", IPv4Network("203.0.113.0/24"), None, None)
    small = replace(base, hosts=hosts, services={**kept, "nova": nova}, provider_networks={"external": external})

    def seen() -> dict[str, HostView]:
        return {
            name: replace(view, services={**view.services, "nova": view.services["keystone"]})
            for name, view in views().items()
        }

    def run(fault: Any, target: str, **changed: Any) -> Any:
        known = {"cloud": small, "look": seen, "requested": [NAME], "guest": lambda: DEMO} | changed
        return run_of(keystone, tmp_path, fault, target, **known)()

    return run


def test_a_drill_deletes_its_guests_before_the_audits(keystone: FakeCloud, drilled: Callable[..., Any]) -> None:
    left = Guest("fournines-probe-0", {})
    keystone.guests.servers[left.id] = left
    keystone.guests.boots_s = 2
    there: list[set[str]] = []

    def verify() -> tuple[Verified, ...]:
        there.append(keystone.guests.names)
        return (Verified("nova", True, "a flavor", 0.1),)

    report = drilled(Stop(keystone), "c3", verify=verify)
    probes = {probe.name: probe for probe in report.probes}
    assert set(probes) == {"token", "read", "write", "compute-read", "compute-write", NAME}
    probe = probes[NAME]
    assert probe.requests > probe.errors > 0
    assert probe.request_s > 2, "the baseline lasted until the first guest answered"
    assert probe.outages[-1].next_good is not None, "the fault lasted until one answered again"
    assert probe.phases["baseline"].outages == 0
    assert there == [set()]
    assert left.id not in keystone.guests.servers
    assert keystone.guests.asked <= probe.requests, "nothing is retried"


def test_a_failed_baseline_also_deletes_its_guests(keystone: FakeCloud, drilled: Callable[..., Any]) -> None:
    keystone.guests.fails = "No valid host was found."
    with pytest.raises(DrillError, match=r"create-to-answer: guest ERROR No valid host was found\.") as caught:
        drilled(Stop(keystone), "c3")
    assert caught.value.code == "DRILL-BASELINE-NOT-CLEAN"
    assert keystone.guests.asked
    assert keystone.guests.names == set()


def test_the_probe_needs_the_demo(keystone: FakeCloud, drilled: Callable[..., Any]) -> None:
    with pytest.raises(DrillError, match=NAME) as caught:
        drilled(named("null"), NO_TARGET, guest=lambda: None)
    assert caught.value.code == "DRILL-NEEDS-DEMO"
    del keystone.guests.of["/v2/images"]["nines-demo"]
    with pytest.raises(ProbeError, match=r"no demo: .*nines-demo"):
        within(keystone, once)
    assert keystone.guests.asked == 0
