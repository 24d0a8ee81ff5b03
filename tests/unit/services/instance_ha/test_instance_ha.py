"""The rule by which guests of a lost host are moved (`decide`), and what a compute host says of itself."""

from __future__ import annotations

import os
from dataclasses import replace
from http.server import ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fournines.services.instance_ha import compute_agent as service
from fournines.services.instance_ha.onhost import compute_agent, instance_ha_hosts
from fournines.services.instance_ha.onhost.instance_ha_apis import AskError
from fournines.services.instance_ha.onhost.instance_ha_rule import Compute, decide

WELL = [Compute(name, answers=True) for name in ("g1", "g2", "g3", "g4")]
SILENT = Compute("g1", answers=False)
OFF = replace(SILENT, fenced=True)
FENCED = replace(OFF, barred=True, waiting=("a", "b"))
BACK = Compute("g1", answers=True, admitted=False, barred=True)


def verbs(first: Compute, others: list[Compute] = WELL[1:], most: int = 2) -> dict[str, str]:
    return {action.host: action.verb for action in decide([first, *others], most)}


def test_nothing_is_done_about_hosts_that_are_well():
    assert decide(WELL, 2) == []


class TestASilentHost:
    def test_it_is_fenced_first(self):
        assert verbs(SILENT) == {"g1": "fence"}

    def test_then_it_is_refused_and_that_alone_is_tried_again(self):
        assert verbs(OFF) == {"g1": "bar"}

    def test_while_it_is_being_fenced_nothing_is_done(self):
        assert verbs(replace(SILENT, fencing=True)) == {}

    def test_somebody_elses_word_that_it_is_down_moves_nobody(self):
        assert verbs(replace(SILENT, barred=True, waiting=("a",))) == {"g1": "fence"}

    def test_its_guests_are_moved_when_it_is_off_and_refused(self):
        assert verbs(FENCED) == {"g1": "move"}

    def test_those_that_are_being_moved_are_not_moved_twice(self):
        assert verbs(replace(FENCED, waiting=(), moving=("a", "b"))) == {}

    def test_in_maintenance_it_is_silent_for_a_reason(self):
        assert verbs(replace(SILENT, maintained=True)) == {}

    def test_one_of_two_may_be_fenced(self):
        assert verbs(SILENT, WELL[1:2]) == {"g1": "fence"}

    def test_the_only_one_is_not(self):
        assert verbs(SILENT, []) == {"g1": "wait"}

    def test_more_than_half_of_them_are_not(self):
        others = [replace(each, answers=False) for each in WELL[1:3]]
        assert verbs(SILENT, [*others, WELL[3]], most=9) == {"g1": "wait", "g2": "wait", "g3": "wait"}

    def test_those_that_are_about_to_be_count(self):
        others = [replace(each, doubtful=True) for each in WELL[1:3]]
        assert verbs(SILENT, [*others, WELL[3]], most=9) == {"g1": "wait"}

    def test_those_that_are_being_fenced_count(self):
        """Else a network that goes host by host would take them all, one after the other."""
        others = [replace(each, answers=False, fencing=True) for each in WELL[1:3]]
        assert verbs(SILENT, [*others, WELL[3]], most=9) == {"g1": "wait"}

    def test_nor_are_guests_moved_then(self):
        others = [replace(each, answers=False) for each in WELL[1:3]]
        assert verbs(FENCED, [*others, WELL[3]], most=9)["g1"] == "wait"

    def test_one_that_was_emptied_long_ago_does_not_count(self):
        emptied = replace(FENCED, waiting=())
        assert verbs(emptied, [replace(WELL[1], answers=False), *WELL[2:3]]) == {"g2": "fence"}

    def test_one_whose_guests_can_go_nowhere_does_not_keep_others_from_being_fenced(self):
        full = replace(FENCED, waiting=(), tried=("a", "b"))
        assert verbs(full, [replace(WELL[1], answers=False), *WELL[2:3]], most=1) == {"g1": "move", "g2": "fence"}

    def test_nor_does_one_whose_guests_may_be_on_the_next_that_is_lost(self):
        unclear = replace(FENCED, waiting=(), unclear=("a", "b"))
        assert verbs(unclear, [replace(WELL[1], answers=False), *WELL[2:3]], most=1) == {"g2": "fence"}

    def test_nor_does_one_that_an_earlier_copy_of_the_program_fenced(self):
        before = replace(FENCED, fenced=False)
        assert verbs(before, [replace(WELL[1], answers=False), *WELL[2:3]]) == {"g1": "fence", "g2": "fence"}

    def test_others_wait_for_their_turn(self):
        others = [replace(WELL[1], answers=False), *WELL[2:]]
        assert verbs(SILENT, others, most=1) == {"g1": "fence", "g2": "wait"}
        assert verbs(FENCED, others, most=1) == {"g1": "move", "g2": "wait"}

    def test_those_whose_bmcs_died_with_them_are_tried_after_others(self):
        """Each try takes a minute, and both would always have had the next turn."""
        tried, other = replace(SILENT, in_vain=True), replace(WELL[1], answers=False, fencing=True, in_vain=True)
        others = [other, replace(WELL[2], answers=False), *(replace(WELL[3], name=name) for name in ("g4", "g5", "g6"))]
        assert verbs(tried, others) == {"g3": "fence", "g1": "wait"}


class TestAHostThatIsBack:
    def test_it_is_admitted_when_nobody_is_being_moved(self):
        assert verbs(BACK) == {"g1": "admit"}

    def test_it_gets_back_those_that_nobody_could_move(self):
        assert verbs(replace(BACK, waiting=("a",))) == {"g1": "admit"}

    def test_it_waits_while_one_of_its_own_is_being_moved(self):
        assert verbs(replace(BACK, moving=("a",))) == {"g1": "wait"}

    def test_or_may_run_elsewhere(self):
        assert verbs(replace(BACK, unclear=("a",))) == {"g1": "wait"}

    def test_one_that_was_never_off_is_fenced_again(self):
        assert verbs(replace(BACK, admitted=True, strays=("a",))) == {"g1": "fence"}

    def test_a_first_boot_is_admitted_also_in_maintenance_and_while_others_are_silent(self):
        first = replace(BACK, barred=False)
        assert verbs(first) == {"g1": "admit"}
        assert verbs(replace(first, maintained=True)) == {"g1": "admit"}
        others = [replace(each, answers=False) for each in WELL[1:]]
        assert verbs(first, others)["g1"] == "admit"


some = st.sampled_from([(), ("a",), ("a", "b")])
computes = st.lists(
    st.builds(
        Compute,
        name=st.just(""),
        answers=st.booleans(),
        doubtful=st.booleans(),
        admitted=st.booleans(),
        fencing=st.booleans(),
        fenced=st.booleans(),
        barred=st.booleans(),
        maintained=st.booleans(),
        waiting=some,
        tried=some,
        moving=some,
        unclear=some,
        strays=some,
    ),
    max_size=6,
).map(lambda found: [replace(each, name=f"g{number}") for number, each in enumerate(found)])


@given(computes, st.integers(1, 3))
def test_no_state_of_the_hosts_makes_it_unsafe(found: list[Compute], most: int):
    hosts = {each.name: each for each in found}
    actions = decide(found, most)
    assert len({action.host for action in actions}) == len(actions)
    counted = [each for each in found if not each.maintained and (each.answers or not each.barred)]
    silent = sum(1 for each in counted if not each.answers or each.doubtful)
    for action in actions:
        host = hosts[action.host]
        assert not host.fencing
        if action.verb == "move":
            assert host.fenced
            assert host.barred
            assert host.waiting or host.tried
            assert not host.answers
        if action.verb == "bar":
            assert host.fenced
            assert not host.answers
        if action.verb == "fence":
            assert host.strays if host.answers else not host.maintained and 2 * silent <= len(counted)
        if action.verb == "admit":
            assert host.answers
            assert not host.strays
            assert not host.moving
            assert not host.unclear
    fresh = [each for each in actions if each.verb == "fence" and not hosts[each.host].answers]
    under_way = [
        each
        for each in found
        if not each.maintained
        and (each.fencing or (each.fenced and not (each.barred and not each.waiting and not each.moving)))
    ]
    assert len(fresh) <= max(0, most - len(under_way))


class TestTheAgent:
    def test_guests_are_told_by_their_processes(self):
        lines = [
            ["/usr/bin/qemu-system-x86_64", "-name", "guest=instance-00000001", "-uuid", "b"],
            ["qemu-system-x86_64", "-uuid", "a", "-S"],
            ["grep", "-uuid", "c"],
            ["qemu-img", "-uuid"],
            [],
        ]
        assert compute_agent.guests(lines) == ["a", "b"]

    def test_a_guest_with_two_processes_is_told_twice(self):
        assert compute_agent.guests([["qemu-system-x86_64", "-uuid", "a"]] * 2) == ["a", "a"]

    def test_a_proof_is_for_one_boot_and_one_cluster(self):
        found = compute_agent.proof("secret", "boot 1", ["a"])
        assert found != compute_agent.proof("secret", "boot 2", ["a"])
        assert found != compute_agent.proof("other", "boot 1", ["a"])
        assert found != compute_agent.proof("secret", "boot 1", [])
        assert found != compute_agent.proof("secret", "boot 1", ["a"], "end"), "what admits guests could end them"

    def test_two_programs_that_share_no_file_agree(self):
        assert instance_ha_hosts.PORT == compute_agent.PORT == service.PORT
        for verb in ("admit", "end"):
            said = ("secret", "boot", ["a", "b"], verb)
            assert instance_ha_hosts.proof(*said) == compute_agent.proof(*said)

    def test_it_ends_guests_for_who_may_say_so_and_no_others(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
        virsh = tmp_path / "virsh"
        virsh.write_text(f'#!/bin/sh\necho "$2 $3" >> {tmp_path}/asked\n')
        virsh.chmod(0o755)
        monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
        monkeypatch.setattr(compute_agent.Handler, "secret", "secret")
        with ThreadingHTTPServer(("127.0.0.1", 0), compute_agent.Handler) as server:
            Thread(target=server.serve_forever, daemon=True).start()
            monkeypatch.setattr(instance_ha_hosts, "PORT", server.server_port)
            watch = instance_ha_hosts.Watch("127.0.0.1")
            watch.look(10)
            assert watch.heard()
            with pytest.raises(AskError, match="403"):
                watch.tell("end", ["a"], "another secret")
            assert not (tmp_path / "asked").exists()
            watch.tell("end", ["a"], "secret")
            server.shutdown()
        assert (tmp_path / "asked").read_text() == "destroy a\nundefine a\n"

    def test_how_long_nova_runs_is_that_of_its_oldest_process(self, tmp_path: Path):
        """A child that it has just forked would make its work look interrupted."""
        (tmp_path / "uptime").write_text("1000.50 900.00\n")
        ticks = os.sysconf("SC_CLK_TCK")
        for pid, began, words in [
            (10, 400, ["python3", "/usr/local/lib/fournines/nova-compute", "--config-file=x"]),
            (11, 990, ["python3", "/usr/local/lib/fournines/nova-compute", "--config-file=x"]),
            (12, 100, ["vim", "-R", "/usr/local/lib/fournines/nova-compute"]),
        ]:
            (tmp_path / str(pid)).mkdir()
            (tmp_path / str(pid) / "cmdline").write_text("\0".join(words) + "\0")
            (tmp_path / str(pid) / "stat").write_text(f"{pid} (a) b) S {'0 ' * 18}{began * ticks} 0 0")
        assert compute_agent.nova_age(compute_agent.processes(tmp_path), tmp_path) == 600.5
        assert compute_agent.nova_age({}, tmp_path) is None

    def test_only_what_is_left_of_guests_that_are_elsewhere_is_removed(self, tmp_path: Path):
        gone, here, with_disk = (f"0000000{number}-0000-0000-0000-000000000000" for number in range(3))
        for name in (gone, here, with_disk, "locks"):
            (tmp_path / name).mkdir()
            (tmp_path / name / "console.log").touch()
        (tmp_path / with_disk / "disk").touch()
        assert compute_agent.sweep(tmp_path, [here]) == [gone]
        assert sorted(each.name for each in tmp_path.iterdir()) == sorted([here, with_disk, "locks"])

    def test_a_boot_is_admitted_that_is_written_down(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
        file = tmp_path / "admitted"
        monkeypatch.setattr(compute_agent, "ADMITTED", file)
        assert not compute_agent.admitted("boot 1")
        file.write_text("boot 1")
        assert compute_agent.admitted("boot 1")
        assert not compute_agent.admitted("boot 2")
