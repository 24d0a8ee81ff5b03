"""Guests of a lost host run on one other host, whatever comes between: instance HA's program and a Nova that answers
what the real one would (31.0), over real HTTP."""

from __future__ import annotations

import sys
import time
from datetime import UTC, datetime
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from little_openstack import GUEST, There

from fournines.model import Cloud
from fournines.model.resources import File
from fournines.services import catalogue
from fournines.services.instance_ha.onhost import instance_ha, instance_ha_hosts
from fournines.services.instance_ha.onhost.instance_ha_apis import AskError
from fournines.services.instance_ha.onhost.instance_ha_guests import Others, Stand, stand
from fournines.services.instance_ha.onhost.instance_ha_rule import Compute, decide
from fournines.state import Vault

RESET: dict[str, Any] = {"os-resetState": {"state": "error"}}
EVACUATE: dict[str, Any] = {"evacuate": {}}
WELL = Others(began={"g2": 1.0, "g3": 1.0})


def ago(seconds: float) -> str:
    """As Nova writes it in its records."""
    return datetime.fromtimestamp(time.time() - seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%f")


def guest(task: str | None = None, state: str = "active") -> dict[str, Any]:
    return {**GUEST, "OS-EXT-STS:task_state": task, "OS-EXT-STS:vm_state": state}


def record(status: str, to: str | None = None) -> dict[str, Any]:
    """Of an evacuation that was `accepted`, or taken up a minute ago (`pre-migrating`)."""
    when = ago(60)
    return {"instance_uuid": "a", "status": status, "dest_compute": to, "created_at": when, "updated_at": when}


def told(
    found: dict[str, Any], own: list[dict[str, Any]], others: Others = WELL, sent: str = "", quiet: float = 1
) -> Stand:
    return stand(found, own, [sent] if sent else [], others, quiet)[0]


class TestAGuest:
    def test_one_that_nobody_works_on_is_free(self):
        assert told(guest(), [], quiet=0) == "free"

    def test_it_runs_before_nova_has_it_on_its_new_host(self):
        """Evacuated once more then, it would run twice."""
        assert told(guest(), [record("pre-migrating", "g2")], quiet=20) == "moving"

    @pytest.mark.parametrize("task", ["rebuilding", "rebuild_block_device_mapping", "rebuild_spawning", None])
    def test_its_move_ended_with_its_new_host(self, task: str | None):
        others = Others(began={"g3": 1}, off=frozenset(["g2"]))
        assert told(guest(task), [record("pre-migrating", "g2")], others) == "free"

    def test_or_with_the_nova_compute_there(self):
        moved = [record("pre-migrating", "g2")]
        assert told(guest("rebuild_spawning"), moved, Others(began={"g2": time.time() - 50})) == "free"
        assert told(guest("rebuild_spawning"), moved, Others(began={"g2": time.time() - 70})) == "moving"

    def test_it_has_not_where_that_host_is_only_silent(self):
        moved = [record("pre-migrating", "g2")]
        assert told(guest("rebuild_spawning"), moved, Others(began={"g3": 1}), quiet=3600) == "unclear"

    def test_a_second_move_is_not_taken_for_the_first_that_was_interrupted(self):
        others = Others(began={"g3": 1}, off=frozenset(["g2"]))
        both = [record("accepted"), record("pre-migrating", "g2")]
        assert told(guest("rebuilding"), both, others) == "moving"

    def test_one_that_no_host_took_up_is_given_up(self):
        assert told(guest("rebuilding"), [record("accepted")], quiet=50) == "moving"
        assert told(guest("rebuilding"), [record("accepted")], quiet=70) == "free"
        assert told(guest(None, "error"), [record("accepted")]) == "free", "Nova lets nobody go on with it"

    def test_so_is_a_rebuild_that_its_host_was_at(self):
        assert told(guest("rebuild_spawning"), [], quiet=50) == "moving"
        assert told(guest("rebuild_spawning"), [], quiet=70) == "free"

    def test_one_that_may_hang_in_its_disk_is_not(self):
        """When Ceph answers again it starts, and so would a second one."""
        moved = [record("pre-migrating", "g2")]
        how, why = stand(guest("rebuild_spawning"), moved, [], WELL, 3600)
        assert how == "unclear"
        assert "restart nova-compute" in why

    def test_nor_one_of_which_nova_does_not_say_who_starts_it(self):
        assert told(guest("rebuild_spawning"), [record("accepted")], quiet=3600) == "unclear"
        both = [record("accepted"), record("pre-migrating", "g2")]
        others = Others(began={"g3": 1}, off=frozenset(["g2"]))
        assert told(guest("rebuild_spawning"), both, others, quiet=70) == "free", "it was the one that is off"

    def test_one_with_a_process_elsewhere_is_never_free(self):
        assert told(guest(), [], Others({"g2": ["a"]}, {"g2": 1})) == "left"
        assert told(guest(), [], Others({"g2": ["a"]}, {})) == "unclear"
        assert told(guest(), [], Others({"g1": ["a"]}, {})) == "free", "that is where it was"

    def test_it_may_have_arrived_where_it_was_being_migrated_to(self):
        assert told(guest("migrating"), [], Others(began={"g3": 1}), sent="g2") == "unclear"
        assert told(guest("migrating"), [], WELL, sent="g2") == "free"


class Clouded:
    """The program, and the cloud that it sees: g1 is off and refused, g2 is well."""

    def __init__(self, there: There) -> None:
        self.there = there
        hosts = {"g1": "127.0.0.1", "g2": "127.0.0.1"}
        self.program = instance_ha.Program({**there.config, "masakari": None, "hosts": hosts})
        self.lose("g1")
        there.services = [self.service("g1", forced_down=True), self.service("g2")]
        self.program.hosts["g2"].began = 1.0
        self.answer("g2")

    def service(self, host: str, **more: Any) -> dict[str, Any]:
        well = {"id": host, "host": host, "forced_down": False, "status": "enabled", "disabled_reason": None}
        return well | {"updated_at": ago(0)} | more

    def lose(self, host: str) -> None:
        watch = self.program.hosts[host]
        watch.said, watch.missed, watch.fenced = None, 6, True

    def answer(self, host: str, *, admitted: bool = True, running: tuple[str, ...] = ()) -> None:
        watch = self.program.hosts[host]
        watch.said = {"boot": "1", "admitted": admitted, "running": [*running], "crashed": [], "off": []}
        watch.missed, watch.fenced = 0, False

    def look(self) -> dict[str, Compute]:
        services = self.program.nova.services()
        self.program.moves.look()
        return {name: self.program.compute(name, watch, services[name]) for name, watch in self.program.hosts.items()}

    def turn(self) -> Compute:
        """One look at everything, and what follows; g1 as it was seen."""
        found = self.look()
        self.program.carry_out_all(decide(list(found.values()), 2), found)
        return found["g1"]

    def later(self) -> None:
        """So late that whatever was tried may be tried again."""
        for tries in self.program.moves.tries.values():
            for name, (times, last) in tries.items():
                tries[name] = times, last - 3600


@pytest.fixture
def clouded(there: There) -> Clouded:
    return Clouded(there)


class TestALostHost:
    def test_its_guests_are_evacuated_as_they_were(self, there: There, clouded: Clouded):
        clouded.turn()
        assert there.told() == [EVACUATE]
        assert there.versions == ["compute 2.53"]

    def test_no_guest_is_evacuated_while_its_first_move_ends(self, there: There, clouded: Clouded):
        """It runs on g2; Nova has yet to save that."""
        clouded.turn()
        there.records = [record("pre-migrating", "g2")]
        clouded.later()
        clouded.turn()
        assert there.told() == [EVACUATE]

    def test_nor_where_that_ends_while_nova_is_asked(self, there: There, clouded: Clouded):
        changes = (f"2026-01-01T00:00:{second:02}Z" for second in range(60))
        there.before = lambda: there.guests[0].update(updated=next(changes))
        assert clouded.turn().moving == ("a",)
        assert there.asked == []

    def test_what_nobody_goes_on_with_is_given_up_before_it_is_moved(self, there: There, clouded: Clouded):
        """Not at once: if somebody does go on, the next look shows it."""
        there.guests[0]["OS-EXT-STS:task_state"] = "image_snapshot"
        clouded.turn()
        assert there.told() == [RESET]
        there.guests[0] |= {"OS-EXT-STS:task_state": None, "OS-EXT-STS:vm_state": "error"}
        clouded.later()
        clouded.turn()
        assert there.told() == [RESET, EVACUATE]

    def test_one_that_its_owner_stopped_stays_off_also_after_a_move_that_failed(self, there: There, clouded: Clouded):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.deeds = ["resetState", "evacuate", "stop", "start", "create"]
        clouded.turn()
        assert there.told() == [{"os-resetState": {"state": "active"}}, EVACUATE]
        assert there.versions[-1] == "compute 2.95"

    def test_one_that_its_owner_deleted_is_deleted(self, there: There, clouded: Clouded):
        there.guests[0]["OS-EXT-STS:task_state"] = "deleting"
        clouded.turn()
        assert [(verb, path) for verb, path, _ in there.asked] == [("DELETE", "/servers/a")]

    def test_one_that_finds_no_room_is_tried_ever_more_rarely(self, there: There, clouded: Clouded):
        there.refuses = 400
        assert clouded.turn().waiting == ("a",)
        tries = clouded.program.moves.tries["g1"]
        for seconds in (10, 20, 40, 80, 160, 320, 320):
            times, last = tries["a"]
            tries["a"] = times, last - seconds + 5
            assert clouded.turn().tried == ("a",)
            assert tries["a"][0] == times
            tries["a"] = times, last - seconds - 5
            clouded.turn()
            assert tries["a"][0] == times + 1

    def test_what_an_interrupted_move_left_is_ended_before_the_next(
        self, there: There, clouded: Clouded, monkeypatch: pytest.MonkeyPatch
    ):
        monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)
        clouded.answer("g2", running=("a",))
        assert clouded.turn().unclear == ("a",)
        assert there.asked == [], "Nova may be about to say that it is there"
        clouded.program.moves.left["g1"]["a"] -= 61
        clouded.turn()
        ((_, path, body),) = there.asked
        assert (path, body["guests"]) == ("/end", ["a"])
        clouded.answer("g2")
        clouded.turn()
        assert there.told()[1:] == [EVACUATE]

    def test_so_is_its_definition(self, there: There, clouded: Clouded, monkeypatch: pytest.MonkeyPatch):
        """Nova refuses to start a guest where libvirt knows it."""
        monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)
        clouded.program.hosts["g2"].said |= {"off": ["a"]}  # pyright: ignore[reportOperatorIssue]
        clouded.turn()
        assert [path for _, path, _ in there.asked] == ["/end", "/servers/a/action"]


class TestAHostInMaintenance:
    @pytest.fixture(autouse=True)
    def silent(self, there: There, clouded: Clouded) -> None:
        clouded.program.hosts["g1"].fenced = False
        there.services[0] |= {"forced_down": False, "status": "disabled", "disabled_reason": "nines maintain"}

    def test_it_is_silent_for_a_reason_when_it_is_drained(self, there: There, clouded: Clouded):
        there.guests[0]["OS-EXT-STS:vm_state"] = "stopped"
        assert decide(list(clouded.look().values()), 2) == []

    def test_one_that_died_before_that_is_lost_like_any_other(self, there: There, clouded: Clouded):
        assert [(each.verb, each.host) for each in decide(list(clouded.look().values()), 2)] == [("fence", "g1")]


def test_a_guest_that_crashes_at_each_start_is_started_ever_more_rarely(
    there: There, clouded: Clouded, monkeypatch: pytest.MonkeyPatch
):
    """Where memory was full the kernel killed another one each time, every 20 s."""
    there.guests = [{**GUEST, "OS-EXT-SRV-ATTR:host": "g2"}]
    clouded.program.hosts["g2"].said |= {"crashed": ["a"]}  # pyright: ignore[reportOperatorIssue]
    now, started = 1000.0, list[int]()
    monkeypatch.setattr(instance_ha.time, "monotonic", lambda: now)
    for second in range(0, 3600, 10):
        now = 1000.0 + second
        clouded.program._start_crashed()  # pyright: ignore[reportPrivateUsage]
        started += [second] * (len(there.asked) - len(started))
    assert started == [0, 20, 60, 140, 300, 620, 1260, 2540]
    for _ in range(10):
        now += 2 * instance_ha.SELDOM_S + instance_ha.RAN_S + 1
        clouded.program._start_crashed()  # pyright: ignore[reportPrivateUsage]
    assert len(there.asked) == len(started) + 10, "one that ran for long is started at once"
    clouded.program.starts["a"] = 1025, now
    now += instance_ha.SELDOM_S
    clouded.program._start_crashed()  # pyright: ignore[reportPrivateUsage]
    assert len(there.asked) == len(started) + 11, "also after two weeks"


def test_a_host_was_never_off_that_runs_what_is_elsewhere_now(there: There, clouded: Clouded):
    """One that was deleted meanwhile is nowhere."""
    there.guests.append({**GUEST, "id": "b", "OS-EXT-SRV-ATTR:host": "g2"})
    clouded.answer("g1", running=("a", "b", "deleted"))
    assert clouded.look()["g1"].strays == ("b",)


class TestAHostThatIsBack:
    @pytest.fixture(autouse=True)
    def back(self, there: There, clouded: Clouded) -> None:
        clouded.answer("g1")
        clouded.turn()
        assert there.asked == [], "its nova-compute has yet to start"
        there.services[0]["updated_at"] = ago(0)

    def test_guests_that_nobody_could_move_start_there(self, there: There, clouded: Clouded):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.deeds = ["evacuate", "create"]
        clouded.turn()
        up = {"forced_down": False}
        assert there.told() == [{"os-resetState": {"state": "active"}}, {"reboot": {"type": "HARD"}}, up]

    def test_but_not_those_that_their_owners_stopped(self, there: There, clouded: Clouded):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.deeds = ["evacuate", "stop", "create"]
        clouded.turn()
        assert there.told()[:2] == [{"os-resetState": {"state": "active"}}, {"os-stop": None}]

    def test_nor_those_that_failed_for_another_reason(self, there: There, clouded: Clouded):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.deeds = ["resize", "create"]
        clouded.turn()
        assert there.told() == [{"forced_down": False}]

    def test_one_that_nova_refuses_to_start_keeps_nobody_else_waiting(self, there: There, clouded: Clouded):
        there.guests[0]["OS-EXT-STS:vm_state"] = "error"
        there.deeds, there.refuses = ["evacuate", "create"], 400
        clouded.turn()
        assert there.told()[-1] == {"forced_down": False}

    def test_nor_those_that_run(self, there: There, clouded: Clouded):
        clouded.answer("g1", running=("a",))
        there.deeds = ["evacuate", "create"]
        clouded.turn()
        assert there.told() == [{"forced_down": False}]

    def test_nor_those_that_have_just_left(self, there: There, clouded: Clouded):
        """They would be rebooted where they are."""
        there.left, there.guests = [{**GUEST, "OS-EXT-SRV-ATTR:host": "g2"}], []
        there.deeds = ["evacuate", "create"]
        clouded.turn()
        assert there.told() == [{"forced_down": False}]

    def test_it_may_start_one_that_was_on_its_way_there_when_it_was_lost(self, there: There, clouded: Clouded):
        there.guests.append({**GUEST, "id": "b", "OS-EXT-SRV-ATTR:host": "g2"})
        clouded.answer("g1", running=("a", "b"))
        assert clouded.look()["g1"].strays == ()


def test_nothing_is_decided_while_nova_cannot_tell_of_its_hosts(there: There, clouded: Clouded):
    """It answers also while it does not reach their database. One that is back would be admitted as if it had not been
    lost, though its guests may start elsewhere."""
    there.services = [{"host": name, "binary": "nova-compute", "status": "UNKNOWN"} for name in ("g1", "g2")]
    clouded.answer("g1", admitted=False)
    with pytest.raises(AskError, match="database"):
        clouded.turn()


class TestNovaIsAskedSeldom:
    """Here g1 is off and empty."""

    @pytest.fixture
    def asked(self, there: There, clouded: Clouded) -> list[str]:
        asked: list[str] = []
        there.before, there.guests = lambda: asked.append(""), []
        clouded.program.look()
        asked.clear()
        return asked

    def test_while_a_host_stays_away_that_nobody_misses(self, clouded: Clouded, asked: list[str]):
        clouded.program.look()
        assert not asked
        clouded.answer("g1", admitted=False)
        clouded.program.look()
        assert asked, "it waits to be admitted"

    def test_while_a_host_may_only_be_late(self, clouded: Clouded, asked: list[str]):
        """Where Nova is slow, six answers that do not come would take a minute."""
        clouded.program.hosts["g2"].missed = 5
        clouded.program.look()
        assert not asked
        clouded.program.hosts["g2"].missed = 6
        clouded.program.look()
        assert asked


def test_nova_is_left_to_its_work_while_guests_are_being_moved(there: There, clouded: Clouded):
    """It was asked without a pause for two lists of all of them, while it had the moves to make."""
    program, asked = clouded.program, list[str]()
    there.before = lambda: asked.append("")
    assert program.look()[0].waiting == ("a",)
    there.guests[0]["OS-EXT-STS:task_state"], there.records = "rebuilding", [record("pre-migrating", "g2")]
    assert program.look()[0].moving == ("a",), "while one waits it is asked each time"
    asked.clear()
    assert decide(program.look(), 2) == []
    assert not asked
    there.guests[0] |= {"OS-EXT-STS:task_state": None, "OS-EXT-STS:vm_state": "error"}
    there.records = []
    program.asked -= instance_ha.CALM_S
    assert program.look()[0].waiting == ("a",), "a move that failed is seen"


def test_it_outlives_answers_that_end_in_the_middle(there: There, clouded: Clouded, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)
    there.cuts = True
    with pytest.raises(AskError, match="IncompleteRead"):
        clouded.program.nova.services()
    clouded.program.hosts["g2"].look(10)
    assert clouded.program.hosts["g2"].missed == 1


class TestCephsBlocklist:
    """A host may be on it that Nova does not know, or not yet hold for down."""

    def start(self, there: There, clouded: Clouded, script: str) -> None:
        clouded.program.config |= {"refused": {"g1": ["10.0.0.1"]}, "ceph": ["sh", "-c", script, "ceph"]}
        there.services[0]["forced_down"] = False
        clouded.answer("g1", admitted=False)
        clouded.turn()

    @pytest.fixture(autouse=True)
    def agent(self, there: There, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(instance_ha_hosts, "PORT", there.server_port)

    def test_it_is_lifted_for_each_boot_that_is_admitted(self, there: There, clouded: Clouded, tmp_path: Path):
        self.start(there, clouded, f'echo "$@" >> {tmp_path}/asked')
        assert (tmp_path / "asked").read_text() == "osd blocklist range rm 10.0.0.1/32\n"
        assert [path for _, path, _ in there.asked] == ["/admit"]

    def test_a_host_that_is_not_on_it_is_admitted(self, there: There, clouded: Clouded):
        self.start(there, clouded, 'echo "Error ENOENT: 10.0.0.1:0/32 isn\'t blocklisted" >&2; exit 2')
        assert [path for _, path, _ in there.asked] == ["/admit"]

    def test_one_that_may_be_on_it_is_not(self, there: There, clouded: Clouded):
        self.start(there, clouded, "exit 1")
        assert there.asked == []


def test_guests_whose_disks_are_on_their_hosts_are_not_moved(cloud: Cloud):
    """Nova would make their disks anew from the images, and delete the old ones in the end."""
    place = catalogue()["instance-ha"].placed
    assert place(cloud.hosts)
    assert not place(tuple(host for host in cloud.hosts if "storage" not in host.roles))


def test_status_understands_the_program_of_before_an_upgrade(cloud: Cloud):
    seen = {"name": "g1", "barred": True, "waiting": ["a"], "moving": ["b"]}
    (remark,) = catalogue()["instance-ha"].remarks(cloud, {"instance-ha": {"c1": {"runs": True, "hosts": [seen]}}})
    assert remark.text == "guests: g1 was fenced; 2 guests still to be moved"


def test_its_program_is_whole(cloud: Cloud, vault: Vault, monkeypatch: pytest.MonkeyPatch):
    files = catalogue()["instance-ha"].resources(cloud, cloud.host("c1"), vault)
    (source,) = (each.content for each in files if isinstance(each, File) and each.path.endswith("instance_ha.py"))
    assert "from fournines" not in source
    whole = ModuleType("whole")
    monkeypatch.setitem(sys.modules, "whole", whole)
    exec(compile(source, "instance_ha.py", "exec", dont_inherit=True), whole.__dict__)
    assert whole.Program
