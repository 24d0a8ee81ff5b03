"""Each guest of a failed host ends up on exactly one other host. The daemon runs against a fake Nova 31.0 over HTTP."""

from __future__ import annotations

import subprocess
import sys
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from fake_openstack import GUEST, NOVAS_STOP, There

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.instance_ha.onhost import instance_ha, instance_ha_crashes, instance_ha_hosts
from fournines.services.instance_ha.onhost.instance_ha_apis import PAGE, Nova
from fournines.services.instance_ha.onhost.instance_ha_guests import GuestState, HostStates, guest_state
from fournines.services.instance_ha.onhost.instance_ha_policy import Policy
from fournines.services.instance_ha.onhost.instance_ha_rule import GUESTS_REMAIN, Compute, decide
from fournines.services.openstack.common.onhost.openstack_client import ApiError
from fournines.state import Vault

RESET: dict[str, Any] = {"os-resetState": {"state": "error"}}
EVACUATE: dict[str, Any] = {"evacuate": {}}
HEALTHY = HostStates(nova_started={"g2": 1.0, "g3": 1.0})


def ago(seconds: float) -> str:
    """A timestamp in the format of Nova's migration records."""
    return datetime.fromtimestamp(time.time() - seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")


def guest(task: str | None = None, state: str = "active") -> dict[str, Any]:
    return {**GUEST, "OS-EXT-STS:task_state": task, "OS-EXT-STS:vm_state": state}


def record(status: str, to: str | None = None) -> dict[str, Any]:
    """The record of an evacuation that was `accepted` or picked up (`pre-migrating`) a minute ago."""
    when = ago(60)
    return {"instance_uuid": "a", "status": status, "dest_compute": to, "created_at": when, "updated_at": when}


def state_of(
    found: dict[str, Any],
    records: list[dict[str, Any]],
    others: HostStates = HEALTHY,
    migrating_to: str = "",
    unchanged_s: float = 1,
) -> GuestState:
    return guest_state(found, records, [migrating_to] if migrating_to else [], others, unchanged_s)[0]


@pytest.mark.parametrize("count", [0, PAGE, 8 * PAGE + 1])
def test_all_guests_of_a_full_host_are_listed(there: There, count: int):
    there.guests = [{**GUEST, "id": str(number)} for number in range(count)]
    assert Nova(there.config, there.config["nova"]).guests("g1") == there.guests


@pytest.mark.parametrize(("age", "state"), [(90, "moving"), (30, "free")])
def test_an_evacuation_does_not_time_out_while_earlier_ones_advance(there: There, age: int, state: GuestState):
    other = record("accepted") | {"instance_uuid": "b", "created_at": ago(age)}
    there.guests, there.records = [guest("rebuilding")], [record("accepted"), other]
    evacuations = instance_ha.Program(there.config).evacuations
    evacuations.guest_states("g1")
    evacuations.last_change["a"] = evacuations.last_change["a"][0], time.monotonic() - 70
    other["status"] = "pre-migrating"
    assert evacuations.guest_states("g1")[0][state] == ["a"]


class TestAGuest:
    def test_is_free_without_a_task_or_record(self):
        assert state_of(guest(), [], unchanged_s=0) == "free"

    def test_is_moving_until_nova_records_its_new_host(self):
        """A second evacuation at this point would run it twice."""
        assert state_of(guest(), [record("pre-migrating", "g2")], unchanged_s=20) == "moving"

    @pytest.mark.parametrize("task", ["rebuilding", "rebuild_block_device_mapping", "rebuild_spawning", None])
    def test_is_free_when_its_destination_is_off(self, task: str | None):
        others = HostStates(nova_started={"g3": 1}, off=frozenset(["g2"]))
        assert state_of(guest(task), [record("pre-migrating", "g2")], others) == "free"

    def test_is_free_when_the_destinations_nova_compute_restarted(self):
        moved = [record("pre-migrating", "g2")]
        assert state_of(guest("rebuild_spawning"), moved, HostStates(nova_started={"g2": time.time() - 50})) == "free"
        assert state_of(guest("rebuild_spawning"), moved, HostStates(nova_started={"g2": time.time() - 70})) == "moving"

    def test_is_unclear_when_its_destination_is_only_unresponsive(self):
        moved = [record("pre-migrating", "g2")]
        assert (
            state_of(guest("rebuild_spawning"), moved, HostStates(nova_started={"g3": 1}), unchanged_s=3600)
            == "unclear"
        )

    def test_a_second_evacuation_is_not_mistaken_for_the_interrupted_first(self):
        others = HostStates(nova_started={"g3": 1}, off=frozenset(["g2"]))
        both = [record("accepted"), record("pre-migrating", "g2")]
        assert state_of(guest("rebuilding"), both, others) == "moving"

    def test_an_unclaimed_evacuation_times_out(self):
        assert state_of(guest("rebuilding"), [record("accepted")], unchanged_s=50) == "moving"
        assert state_of(guest("rebuilding"), [record("accepted")], unchanged_s=70) == "free"
        assert state_of(guest(None, "error"), [record("accepted")]) == "free", "Nova cannot continue it"

    def test_a_rebuild_on_the_failed_host_times_out(self):
        assert state_of(guest("rebuild_spawning"), [], unchanged_s=50) == "moving"
        assert state_of(guest("rebuild_spawning"), [], unchanged_s=70) == "free"

    def test_a_spawn_that_may_hang_on_its_disk_never_times_out(self):
        """When Ceph recovers, the guest starts, and so would a second copy."""
        moved = [record("pre-migrating", "g2")]
        how, why = guest_state(guest("rebuild_spawning"), moved, [], HEALTHY, 3600)
        assert how == "unclear"
        assert "restart nova-compute" in why

    def test_a_spawn_on_an_unknown_host_never_times_out(self):
        assert state_of(guest("rebuild_spawning"), [record("accepted")], unchanged_s=3600) == "unclear"
        both = [record("accepted"), record("pre-migrating", "g2")]
        others = HostStates(nova_started={"g3": 1}, off=frozenset(["g2"]))
        assert state_of(guest("rebuild_spawning"), both, others, unchanged_s=70) == "free", "the spawning host is off"

    def test_is_never_free_with_a_process_elsewhere(self):
        assert state_of(guest(), [], HostStates({"g2": ["a"]}, {"g2": 1})) == "left"
        assert state_of(guest(), [], HostStates({"g2": ["a"]}, {})) == "unclear"
        assert state_of(guest(), [], HostStates({"g1": ["a"]}, {})) == "free", "g1 is its own host"

    def test_may_have_reached_its_live_migration_destination(self):
        assert state_of(guest("migrating"), [], HostStates(nova_started={"g3": 1}), migrating_to="g2") == "unclear"
        assert state_of(guest("migrating"), [], HEALTHY, migrating_to="g2") == "free"


class Scenario:
    """The daemon and its cloud: g1 is off and barred, g2 is healthy."""

    def __init__(self, there: There) -> None:
        self.there = there
        hosts = {"g1": "127.0.0.1", "g2": "127.0.0.1"}
        self.program = instance_ha.Program({**there.config, "masakari": None, "hosts": hosts})
        self.lose("g1")
        there.services = [self.service("g1", forced_down=True), self.service("g2")]
        self.program.hosts["g2"].nova_started = 1.0
        self.answer("g2")

    def service(self, host: str, **more: Any) -> dict[str, Any]:
        healthy = {"id": host, "host": host, "forced_down": False, "status": "enabled", "disabled_reason": None}
        return healthy | {"updated_at": ago(0)} | more

    def lose(self, host: str) -> None:
        watch = self.program.hosts[host]
        watch.report, watch.missed, watch.fenced = None, 6, True

    def answer(self, host: str, *, admitted: bool = True, running: tuple[str, ...] = ()) -> None:
        watch = self.program.hosts[host]
        watch.report = {"boot": "1", "admitted": admitted, "running": [*running], "crashed": [], "off": []}
        watch.missed, watch.fenced = 0, False

    def observe(self) -> dict[str, Compute]:
        services = self.program.nova.services()
        self.program.evacuations.refresh()
        return {name: self.program.compute(name, watch, services[name]) for name, watch in self.program.hosts.items()}

    def step(self) -> Compute:
        """One round of the control loop. Returns g1 as it was observed."""
        found = self.observe()
        self.program.carry_out_all(decide(list(found.values()), 2), found)
        return found["g1"]

    def expire_backoff(self) -> None:
        """Let every backoff expire."""
        for tries in self.program.evacuations.tries.values():
            for name, (times, last) in tries.items():
                tries[name] = times, last - 3600


@pytest.fixture
def scenario(there: There) -> Scenario:
    return Scenario(there)


class TestAFailedHost:
    def test_guests_keep_their_power_state(self, there: There, scenario: Scenario):
        scenario.step()
        assert there.bodies() == [EVACUATE]
        assert there.versions == ["compute 2.53"]

    def test_a_finishing_evacuation_is_not_repeated(self, there: There, scenario: Scenario):
        """The guest runs on g2, but Nova has not saved that yet."""
        scenario.step()
        there.records = [record("pre-migrating", "g2")]
        scenario.expire_backoff()
        scenario.step()
        assert there.bodies() == [EVACUATE]

    def test_a_guest_that_changes_between_queries_is_not_evacuated(self, there: There, scenario: Scenario):
        changes = (f"2026-01-01T00:00:{second:02}Z" for second in range(60))
        there.before = lambda: there.guests[0].update(updated=next(changes))
        assert scenario.step().moving == ("a",)
        assert there.writes == []

    def test_an_abandoned_task_is_reset_before_evacuation(self, there: There, scenario: Scenario):
        """In separate rounds, so that a task that is still running shows up."""
        there.guests[0]["OS-EXT-STS:task_state"] = "image_snapshot"
        scenario.step()
        assert there.bodies() == [RESET]
        there.guests[0] |= {"OS-EXT-STS:task_state": None, "OS-EXT-STS:vm_state": "error"}
        scenario.expire_backoff()
        scenario.step()
        assert there.bodies() == [RESET, EVACUATE]

    def test_a_stopped_guest_stays_off_after_a_failed_evacuation(self, there: There, scenario: Scenario):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.actions = ["resetState", "evacuate", "stop", "start", "create"]
        scenario.step()
        assert there.bodies() == [{"os-resetState": {"state": "active"}}, EVACUATE]
        assert there.versions[-1] == "compute 2.95"

    def test_a_pending_delete_is_completed(self, there: There, scenario: Scenario):
        there.guests[0]["OS-EXT-STS:task_state"] = "deleting"
        scenario.step()
        assert [(verb, path) for verb, path, _ in there.writes] == [("DELETE", "/servers/a")]

    def test_failed_evacuations_back_off(self, there: There, scenario: Scenario):
        there.write_status = 400
        assert scenario.step().waiting == ("a",)
        tries = scenario.program.evacuations.tries["g1"]
        for seconds in (10, 20, 40, 80, 160, 320, 320):
            times, last = tries["a"]
            tries["a"] = times, last - seconds + 5
            assert scenario.step().tried == ("a",)
            assert tries["a"][0] == times
            tries["a"] = times, last - seconds - 5
            scenario.step()
            assert tries["a"][0] == times + 1

    def test_a_leftover_process_is_destroyed_before_evacuation(
        self, there: There, scenario: Scenario, monkeypatch: pytest.MonkeyPatch
    ):
        monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)
        scenario.answer("g2", running=("a",))
        assert scenario.step().unclear == ("a",)
        assert there.writes == [], "Nova may be about to record the new host"
        scenario.program.evacuations.leftovers["g1"]["a"] -= 61
        scenario.step()
        ((_, path, body),) = there.writes
        assert (path, body["guests"]) == ("/end", ["a"])
        scenario.answer("g2")
        scenario.step()
        assert there.bodies()[1:] == [EVACUATE]

    def test_a_leftover_domain_is_undefined_before_evacuation(
        self, there: There, scenario: Scenario, monkeypatch: pytest.MonkeyPatch
    ):
        """Nova refuses to start a guest on a host where its domain is already defined."""
        monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)
        scenario.program.hosts["g2"].report |= {"off": ["a"]}  # pyright: ignore[reportOperatorIssue]
        scenario.step()
        assert [path for _, path, _ in there.writes] == ["/end", "/servers/a/action"]


class TestEveryState:
    @pytest.mark.parametrize(("state", "action"), [("paused", "pause"), ("rescued", "rescue")])
    def test_a_halted_guest_returns_stopped(self, there, scenario, state, action):
        there.guests = [guest(None, state)]
        assert scenario.step().waiting == ("a",)
        there.guests, there.actions = [guest(None, "error")], ["resetState", action, "create"]
        scenario.expire_backoff()
        scenario.step()
        assert there.bodies() == [RESET, {"os-resetState": {"state": "active"}}, EVACUATE]
        assert there.versions[-1] == "compute 2.95"

    def test_a_suspended_guest_is_reset_once_only_its_state_is_in_the_way(self, there, scenario):
        there.guests, there.write_status = [guest(None, "suspended")], 409
        assert scenario.step().waiting == ("a",)
        there.guests, there.actions = [guest(None, "error")], ["resetState", "suspend", "create"]
        there.write_status = 202
        scenario.expire_backoff()
        scenario.step()
        assert there.bodies() == [EVACUATE, RESET, {"os-resetState": {"state": "active"}}, EVACUATE]
        assert there.versions[-1] == "compute 2.95"

    @pytest.mark.parametrize("status", [400, 503])
    def test_a_suspended_guest_that_nova_refuses_keeps_its_state(self, there, scenario, status):
        """400: it has a TPM."""
        there.guests, there.write_status = [guest(None, "suspended")], status
        scenario.step()
        assert there.bodies() == [EVACUATE]
        (stranded,) = scenario.program.evacuations.stranded("g1")
        assert f": {status} " in stranded["reason"]

    @pytest.mark.parametrize(("last", "version"), [("pause", "2.95"), ("unpause", "2.53")])
    def test_a_successor_keeps_the_power_state_of_a_guest_that_was_just_reset(self, there, scenario, last, version):
        there.actions = ["resetState", "resetState", last, "pause", "create"]
        scenario.step()
        assert (there.bodies()[-1], there.versions[-1]) == (EVACUATE, f"compute {version}")

    @pytest.mark.parametrize(("status", "then"), [(202, []), (400, []), (409, [RESET])])
    def test_a_resize_is_confirmed_unless_its_source_is_down_too(self, there, scenario, status, then):
        there.guests, there.write_status = [guest(None, "resized")], status
        scenario.step()
        assert there.bodies() == [{"confirmResize": None}, *then]

    def test_a_confirmation_that_never_ends_is_abandoned(self, there, scenario):
        there.guests = [guest(None, "resized")]
        for _ in range(5):
            scenario.step()
            scenario.expire_backoff()
        assert there.bodies() == [*[{"confirmResize": None}] * 4, RESET]

    def test_an_interrupted_build_ends_in_error(self, there, scenario):
        there.guests = [guest("spawning", "building") | {"OS-SRV-USG:launched_at": None}]
        scenario.step()
        there.guests[0] |= guest(None, "error")
        there.actions = ["resetState", "create"]
        scenario.expire_backoff()
        assert scenario.step().tried == ()
        scenario.program.evacuations.restore_guests("g1")
        assert there.bodies() == [RESET]

    def test_priorities_come_first_and_then_running_guests(self, there, scenario):
        states = {"low": "active", "off": "stopped", "on": "active", "high": "stopped"}
        there.guests = [guest(None, state) | {"id": name} for name, state in states.items()]
        there.guests[0]["tenant_id"] = there.guests[3]["tenant_id"] = "bank"
        scenario.program.evacuations.policy = Policy({"bank": 5, "low": -1})
        scenario.step()
        assert [path.split("/")[2] for _, path, _ in there.writes] == ["high", "on", "off", "low"]

    @pytest.mark.parametrize(
        ("fields", "reason", "requests"),
        [
            ({"tenant_id": "bank"}, "services.instance-ha.exclude", []),
            (guest("shelving_offloading", "shelved"), "may have no disk", []),
            (guest(None, "error") | {"fault": {"message": "No valid\nhost"}}, "No valid host", [EVACUATE]),
        ],
    )
    def test_status_names_a_stranded_guest(self, there, scenario, cloud, fields, reason, requests):
        there.guests[0] |= {"name": "db\x1b[2J", **fields}
        scenario.program.evacuations.policy = Policy(excluded=["bank"])
        scenario.step()
        assert there.bodies() == requests
        facts = {"stranded": {"g1": scenario.program.evacuations.stranded("g1")}}
        (line,) = catalogue()["instance-ha"].status_lines(cloud, {"instance-ha": {"c1": facts}})
        assert (line.code, line.subject, line.hosts) == ("INSTANCE-HA-GUEST-STRANDED", "a", ("g1",))
        assert reason in line.text
        assert line.text.isprintable()

    def test_the_cloud_file_takes_no_names(self):
        with pytest.raises(ValueError, match="'bank' is not an ID"):
            catalogue()["instance-ha"].options.model_validate({"exclude": ["bank"]})


class TestAHostInMaintenance:
    @pytest.fixture(autouse=True)
    def silent(self, there: There, scenario: Scenario) -> None:
        scenario.program.hosts["g1"].fenced = False
        there.services[0] |= {"forced_down": False, "status": "disabled", "disabled_reason": "nines maintain"}

    def test_is_not_fenced_once_drained(self, there: There, scenario: Scenario):
        there.guests[0]["OS-EXT-STS:vm_state"] = "stopped"
        assert decide(list(scenario.observe().values()), 2) == []

    def test_is_not_fenced_for_guests_that_the_drain_listed(self, there: There, scenario: Scenario):
        there.services[0]["disabled_reason"] = GUESTS_REMAIN
        assert decide(list(scenario.observe().values()), 2) == []

    def test_is_fenced_if_it_fails_before_it_is_drained(self, there: There, scenario: Scenario):
        assert [(each.verb, each.host) for each in decide(list(scenario.observe().values()), 2)] == [("fence", "g1")]


@pytest.mark.parametrize(
    ("state", "task", "actions", "expected"),
    [
        ("active", None, [], ["reboot"]),
        ("active", "powering-off", [], []),
        ("stopped", None, [NOVAS_STOP], ["os-start"]),
        ("stopped", None, ["stop"], []),
        ("paused", None, ["pause"], []),
        ("stopped", None, [NOVAS_STOP, "pause"], []),
        ("stopped", None, [NOVAS_STOP, "unpause", "pause"], ["os-start"]),
        ("rescued", None, ["rescue"], []),
        ("resized", None, ["resize"], ["confirmResize"]),
        ("stopped", None, ["confirmResize", "resize"], ["os-start"]),
        ("error", None, ["resize"], ["reboot"]),
        ("error", None, ["resetState", "stop"], []),
    ],
)
def test_a_crashed_guest_restarts_if_its_owner_had_it_running(there, scenario, state, task, actions, expected):
    there.guests, there.actions = [guest(task, state) | {"OS-EXT-SRV-ATTR:host": "g2"}], [*actions, "create"]
    program = scenario.program
    program.hosts["g2"].report |= {"crashed": ["a"]}
    program.crashes.restart(program.nova, program.hosts)
    assert [name for _, _, body in there.writes for name in body] == expected


def test_restarts_of_a_crashing_guest_back_off(there: There, scenario: Scenario, monkeypatch: pytest.MonkeyPatch):
    """On a host that is out of memory, each restart gets another guest OOM-killed."""
    there.guests = [{**GUEST, "OS-EXT-SRV-ATTR:host": "g2"}]
    scenario.program.hosts["g2"].report |= {"crashed": ["a"]}  # pyright: ignore[reportOperatorIssue]
    program, now, started = scenario.program, 1000.0, list[int]()
    monkeypatch.setattr(instance_ha.time, "monotonic", lambda: now)
    for second in range(0, 3600, 10):
        now = 1000.0 + second
        program.crashes.restart(program.nova, program.hosts)
        started += [second] * (len(there.writes) - len(started))
    assert started == [0, 20, 60, 140, 300, 620, 1260, 2540]
    for _ in range(10):
        now += 2 * instance_ha_crashes.MAX_RETRY_S + instance_ha_crashes.STABLE_S + 1
        program.crashes.restart(program.nova, program.hosts)
    assert len(there.writes) == len(started) + 10, "a long run resets the backoff"
    program.crashes.starts["a"] = 1025, now
    now += instance_ha_crashes.MAX_RETRY_S
    program.crashes.restart(program.nova, program.hosts)
    assert len(there.writes) == len(started) + 11, "no overflow after two weeks"


def test_strays_are_running_guests_that_nova_has_elsewhere(there: There, scenario: Scenario):
    """A guest that was deleted meanwhile is not a stray."""
    there.guests.append({**GUEST, "id": "b", "OS-EXT-SRV-ATTR:host": "g2"})
    scenario.answer("g1", running=("a", "b", "deleted"))
    assert scenario.observe()["g1"].strays == ("b",)


class TestAReturningHost:
    @pytest.fixture(autouse=True)
    def back(self, there: There, scenario: Scenario) -> None:
        scenario.answer("g1")
        scenario.step()
        assert there.writes == [], "its nova-compute has yet to start"
        there.services[0]["updated_at"] = ago(0)

    def test_starts_guests_whose_evacuation_failed(self, there: There, scenario: Scenario):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.actions = ["evacuate", "create"]
        scenario.step()
        up = {"forced_down": False}
        assert there.bodies() == [{"os-resetState": {"state": "active"}}, {"reboot": {"type": "HARD"}}, up]

    def test_leaves_stopped_guests_off(self, there: There, scenario: Scenario):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.actions = ["evacuate", "stop", "create"]
        scenario.step()
        assert there.bodies()[:2] == [{"os-resetState": {"state": "active"}}, {"os-stop": None}]

    def test_leaves_guests_with_other_errors_alone(self, there: There, scenario: Scenario):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.actions = ["resize", "create"]
        scenario.step()
        assert there.bodies() == [{"forced_down": False}]

    def test_is_not_delayed_by_a_guest_that_cannot_start(self, there: There, scenario: Scenario):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.actions, there.write_status = ["evacuate", "create"], 400
        scenario.step()
        assert there.bodies()[-1] == {"forced_down": False}

    def test_leaves_running_guests_alone(self, there: There, scenario: Scenario):
        scenario.answer("g1", running=("a",))
        there.actions = ["evacuate", "create"]
        scenario.step()
        assert there.bodies() == [{"forced_down": False}]

    def test_leaves_just_evacuated_guests_alone(self, there: There, scenario: Scenario):
        """They would be rebooted on their new host."""
        there.just_moved, there.guests = [{**GUEST, "OS-EXT-SRV-ATTR:host": "g2"}], []
        there.actions = ["evacuate", "create"]
        scenario.step()
        assert there.bodies() == [{"forced_down": False}]

    def test_may_start_a_guest_that_was_moving_to_it(self, there: There, scenario: Scenario):
        there.guests.append({**GUEST, "id": "b", "OS-EXT-SRV-ATTR:host": "g2"})
        scenario.answer("g1", running=("a", "b"))
        assert scenario.observe()["g1"].strays == ()


def test_nothing_is_decided_while_the_cell_is_down(there: There, scenario: Scenario):
    """nova-api responds even without its cell database. A returning host would be admitted as if it had never failed,
    although its guests may be starting elsewhere."""
    there.services = [{"host": name, "binary": "nova-compute", "status": "UNKNOWN"} for name in ("g1", "g2")]
    scenario.answer("g1", admitted=False)
    with pytest.raises(ApiError, match="database"):
        scenario.step()


class TestNovaQueriesAreCached:
    """Here g1 is off and empty."""

    @pytest.fixture
    def queries(self, there: There, scenario: Scenario) -> list[str]:
        queries: list[str] = []
        there.before, there.guests = lambda: queries.append(""), []
        scenario.program.observe()
        queries.clear()
        return queries

    def test_while_an_evacuated_host_stays_down(self, scenario: Scenario, queries: list[str]):
        scenario.program.observe()
        assert not queries
        scenario.answer("g1", admitted=False)
        scenario.program.observe()
        assert queries, "it waits to be admitted"

    def test_while_a_host_is_only_suspect(self, scenario: Scenario, queries: list[str]):
        """With a slow Nova, counting six missed polls would take a minute."""
        scenario.program.hosts["g2"].missed = 5
        scenario.program.observe()
        assert not queries
        scenario.program.hosts["g2"].missed = 6
        scenario.program.observe()
        assert queries


def test_nova_queries_are_cached_during_evacuations(there: There, scenario: Scenario):
    """Listing all guests twice in every round would slow down the evacuations."""
    program, queries = scenario.program, list[str]()
    there.before = lambda: queries.append("")
    assert program.observe()[0].waiting == ("a",)
    there.guests[0]["OS-EXT-STS:task_state"], there.records = "rebuilding", [record("pre-migrating", "g2")]
    assert program.observe()[0].moving == ("a",), "Nova is queried in every round while a guest is waiting"
    queries.clear()
    assert decide(program.observe(), 2) == []
    assert not queries
    there.guests[0] |= {"OS-EXT-STS:task_state": None, "OS-EXT-STS:vm_state": "error"}
    there.records = []
    program.queried_at -= instance_ha.NOVA_CACHE_S
    assert program.observe()[0].waiting == ("a",), "a failed evacuation is noticed"


def test_truncated_responses_are_handled(there: There, scenario: Scenario, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)
    there.truncates = True
    with pytest.raises(ApiError, match="IncompleteRead"):
        scenario.program.nova.services()
    scenario.program.hosts["g2"].poll(10)
    assert scenario.program.hosts["g2"].missed == 1


class TestCephsBlocklist:
    """A host may be blocklisted although Nova does not know it, or has not forced it down yet."""

    def start(self, there: There, scenario: Scenario, script: str) -> None:
        scenario.program.config |= {"refused": {"g1": ["10.0.0.1"]}, "ceph": ["sh", "-c", script, "ceph"]}
        there.services[0]["forced_down"] = False
        scenario.answer("g1", admitted=False)
        scenario.step()

    @pytest.fixture(autouse=True)
    def agent(self, there: There, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)

    def test_the_entry_is_removed_at_every_admission(self, there: There, scenario: Scenario, tmp_path: Path):
        self.start(there, scenario, f'echo "$@" >> {tmp_path}/asked')
        assert (tmp_path / "asked").read_text() == "osd blocklist range rm 10.0.0.1/32\n"
        assert [path for _, path, _ in there.writes] == ["/admit"]

    def test_a_host_without_an_entry_is_admitted(self, there: There, scenario: Scenario):
        self.start(there, scenario, 'echo "Error ENOENT: 10.0.0.1:0/32 isn\'t blocklisted" >&2; exit 2')
        assert [path for _, path, _ in there.writes] == ["/admit"]

    def test_a_host_is_not_admitted_if_the_removal_fails(self, there: There, scenario: Scenario):
        self.start(there, scenario, "exit 1")
        assert there.writes == []


def test_no_instance_ha_with_local_disks(cloud: Cloud):
    """Nova would rebuild the disks from their images, and later delete the originals."""
    place = catalogue()["instance-ha"].placed
    assert place(cloud.hosts)
    assert not place(tuple(host for host in cloud.hosts if "storage" not in host.roles))


def test_status_accepts_facts_from_an_older_version(cloud: Cloud):
    seen = {"name": "g1", "barred": True, "waiting": ["a"], "moving": ["b"]}
    (remark,) = catalogue()["instance-ha"].status_lines(cloud, {"instance-ha": {"c1": {"runs": True, "hosts": [seen]}}})
    assert remark.code == "INSTANCE-HA-HOST-DOWN"
    assert all(value in remark.text for value in ("g1", "fenced", "2 guests"))


def test_the_installed_program_is_self_contained(cloud: Cloud, vault: Vault):
    files = catalogue()["instance-ha"].resources(cloud, cloud.host("c1"), vault)
    (source,) = (each.content for each in files if isinstance(each, File) and each.path.endswith("instance_ha.py"))
    # The program replaces modules of the package with its bundled copies, so it must not run in this process.
    script = f"scope = {{'__name__': 'builtins'}}; exec({source!r}, scope); assert scope['Program']"
    subprocess.run([sys.executable, "-IS"], input=script, text=True, check=True)
