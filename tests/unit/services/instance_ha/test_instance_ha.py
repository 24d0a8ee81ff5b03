"""The rules of instance HA (`decide`), and the compute agent."""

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
from fournines.services.instance_ha.onhost.instance_ha_rule import Compute, decide
from fournines.services.openstack.common.onhost.openstack_client import ApiError

HEALTHY = [Compute(name, answers=True) for name in ("g1", "g2", "g3", "g4")]
UNRESPONSIVE = Compute("g1", answers=False)
OFF = replace(UNRESPONSIVE, fenced=True)
FENCED = replace(OFF, barred=True, waiting=("a", "b"))
BACK = Compute("g1", answers=True, admitted=False, barred=True)


def verbs(first: Compute, others: list[Compute] = HEALTHY[1:], max_hosts: int = 2) -> dict[str, str]:
    return {action.host: action.verb for action in decide([first, *others], max_hosts)}


def test_healthy_hosts_need_no_action():
    assert decide(HEALTHY, 2) == []


class TestAnUnresponsiveHost:
    def test_is_fenced_first(self):
        assert verbs(UNRESPONSIVE) == {"g1": "fence"}

    def test_is_barred_once_off_without_fencing_again(self):
        assert verbs(OFF) == {"g1": "bar"}

    def test_gets_no_action_during_fencing(self):
        assert verbs(replace(UNRESPONSIVE, fencing=True)) == {}

    def test_is_not_evacuated_on_forced_down_alone(self):
        assert verbs(replace(UNRESPONSIVE, barred=True, waiting=("a",))) == {"g1": "fence"}

    def test_is_evacuated_when_off_and_barred(self):
        assert verbs(FENCED) == {"g1": "move"}

    def test_is_not_evacuated_twice(self):
        assert verbs(replace(FENCED, waiting=(), moving=("a", "b"))) == {}

    def test_is_ignored_in_maintenance(self):
        assert verbs(replace(UNRESPONSIVE, maintained=True)) == {}

    def test_one_of_two_may_be_fenced(self):
        assert verbs(UNRESPONSIVE, HEALTHY[1:2]) == {"g1": "fence"}

    def test_the_only_host_is_not_fenced(self):
        assert verbs(UNRESPONSIVE, []) == {"g1": "wait"}

    def test_a_majority_is_not_fenced(self):
        others = [replace(each, answers=False) for each in HEALTHY[1:3]]
        assert verbs(UNRESPONSIVE, [*others, HEALTHY[3]], max_hosts=9) == {"g1": "wait", "g2": "wait", "g3": "wait"}

    def test_suspect_hosts_count_towards_the_majority(self):
        others = [replace(each, doubtful=True) for each in HEALTHY[1:3]]
        assert verbs(UNRESPONSIVE, [*others, HEALTHY[3]], max_hosts=9) == {"g1": "wait"}

    def test_hosts_being_fenced_count_towards_the_majority(self):
        """Otherwise a network that fails host by host would get all hosts fenced in turn."""
        others = [replace(each, answers=False, fencing=True) for each in HEALTHY[1:3]]
        assert verbs(UNRESPONSIVE, [*others, HEALTHY[3]], max_hosts=9) == {"g1": "wait"}

    def test_is_not_evacuated_while_a_majority_is_unresponsive(self):
        others = [replace(each, answers=False) for each in HEALTHY[1:3]]
        assert verbs(FENCED, [*others, HEALTHY[3]], max_hosts=9)["g1"] == "wait"

    def test_an_evacuated_host_does_not_count_towards_the_majority(self):
        emptied = replace(FENCED, waiting=())
        assert verbs(emptied, [replace(HEALTHY[1], answers=False), *HEALTHY[2:3]]) == {"g2": "fence"}

    def test_failed_evacuations_do_not_delay_fencing_others(self):
        full = replace(FENCED, waiting=(), tried=("a", "b"))
        assert verbs(full, [replace(HEALTHY[1], answers=False), *HEALTHY[2:3]], max_hosts=1) == {
            "g1": "move",
            "g2": "fence",
        }

    def test_unclear_guests_do_not_delay_fencing_others(self):
        unclear = replace(FENCED, waiting=(), unclear=("a", "b"))
        assert verbs(unclear, [replace(HEALTHY[1], answers=False), *HEALTHY[2:3]], max_hosts=1) == {"g2": "fence"}

    def test_a_host_fenced_before_a_restart_does_not_delay_fencing_others(self):
        before = replace(FENCED, fenced=False)
        assert verbs(before, [replace(HEALTHY[1], answers=False), *HEALTHY[2:3]]) == {"g1": "fence", "g2": "fence"}

    def test_hosts_beyond_the_concurrency_limit_wait(self):
        others = [replace(HEALTHY[1], answers=False), *HEALTHY[2:]]
        assert verbs(UNRESPONSIVE, others, max_hosts=1) == {"g1": "fence", "g2": "wait"}
        assert verbs(FENCED, others, max_hosts=1) == {"g1": "move", "g2": "wait"}

    def test_hosts_whose_fencing_failed_go_last(self):
        """Each attempt takes a minute, and these two would otherwise always be first in line."""
        tried, other = (
            replace(UNRESPONSIVE, in_vain=True),
            replace(HEALTHY[1], answers=False, fencing=True, in_vain=True),
        )
        others = [
            other,
            replace(HEALTHY[2], answers=False),
            *(replace(HEALTHY[3], name=name) for name in ("g4", "g5", "g6")),
        ]
        assert verbs(tried, others) == {"g3": "fence", "g1": "wait"}


class TestAReturningHost:
    def test_is_admitted_when_no_evacuation_is_running(self):
        assert verbs(BACK) == {"g1": "admit"}

    def test_is_admitted_with_guests_that_were_not_evacuated(self):
        assert verbs(replace(BACK, waiting=("a",))) == {"g1": "admit"}

    def test_waits_for_a_running_evacuation(self):
        assert verbs(replace(BACK, moving=("a",))) == {"g1": "wait"}

    def test_waits_while_a_guest_may_run_elsewhere(self):
        assert verbs(replace(BACK, unclear=("a",))) == {"g1": "wait"}

    def test_is_fenced_again_if_it_was_never_off(self):
        assert verbs(replace(BACK, admitted=True, strays=("a",))) == {"g1": "fence"}

    def test_a_first_boot_is_admitted_even_in_maintenance_or_a_mass_outage(self):
        first = replace(BACK, barred=False)
        assert verbs(first) == {"g1": "admit"}
        assert verbs(replace(first, maintained=True)) == {"g1": "admit"}
        others = [replace(each, answers=False) for each in HEALTHY[1:]]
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
def test_the_invariants_hold_in_every_state(found: list[Compute], max_hosts: int):
    hosts = {each.name: each for each in found}
    actions = decide(found, max_hosts)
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
    assert len(fresh) <= max(0, max_hosts - len(under_way))


class TestTheAgent:
    def test_guests_are_found_by_their_processes(self):
        lines = [
            ["/usr/bin/qemu-system-x86_64", "-name", "guest=instance-00000001", "-uuid", "b"],
            ["qemu-system-x86_64", "-uuid", "a", "-S"],
            ["grep", "-uuid", "c"],
            ["qemu-img", "-uuid"],
            [],
        ]
        assert compute_agent.guests(lines) == ["a", "b"]

    def test_a_guest_with_two_processes_is_listed_twice(self):
        assert compute_agent.guests([["qemu-system-x86_64", "-uuid", "a"]] * 2) == ["a", "a"]

    def test_a_proof_is_for_one_boot_and_one_cluster(self):
        found = compute_agent.proof("secret", "boot 1", ["a"])
        assert found != compute_agent.proof("secret", "boot 2", ["a"])
        assert found != compute_agent.proof("other", "boot 1", ["a"])
        assert found != compute_agent.proof("secret", "boot 1", [])
        assert found != compute_agent.proof("secret", "boot 1", ["a"], "end"), "an admission could be replayed as `end`"

    def test_agent_and_client_agree_on_port_and_hmac(self):
        assert instance_ha_hosts.PORT == compute_agent.PORT == service.PORT
        for verb in ("admit", "end"):
            arguments = ("secret", "boot", ["a", "b"], verb)
            assert instance_ha_hosts.proof(*arguments) == compute_agent.proof(*arguments)

    def test_destroying_guests_needs_the_secret(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
        virsh = tmp_path / "virsh"
        virsh.write_text(f'#!/bin/sh\necho "$2 $3" >> {tmp_path}/asked\n')
        virsh.chmod(0o755)
        monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
        monkeypatch.setattr(compute_agent.Handler, "secret", "secret")
        with ThreadingHTTPServer(("127.0.0.1", 0), compute_agent.Handler) as server:
            Thread(target=server.serve_forever, daemon=True).start()
            monkeypatch.setattr(instance_ha_hosts, "PORT", server.server_port)
            watch = instance_ha_hosts.Watch("127.0.0.1")
            watch.poll(10)
            assert watch.responding()
            with pytest.raises(ApiError, match="403"):
                watch.send("end", ["a"], "another secret")
            assert not (tmp_path / "asked").exists()
            watch.send("end", ["a"], "secret")
            server.shutdown()
        assert (tmp_path / "asked").read_text() == "destroy a\nundefine a\n"

    def test_novas_uptime_is_that_of_its_oldest_process(self, tmp_path: Path):
        """A newly forked child would make its evacuations look interrupted."""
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

    def test_only_diskless_folders_of_departed_guests_are_removed(self, tmp_path: Path):
        gone, here, with_disk = (f"0000000{number}-0000-0000-0000-000000000000" for number in range(3))
        for name in (gone, here, with_disk, "locks"):
            (tmp_path / name).mkdir()
            (tmp_path / name / "console.log").touch()
        (tmp_path / with_disk / "disk").touch()
        assert compute_agent.sweep(tmp_path, [here]) == [gone]
        assert sorted(each.name for each in tmp_path.iterdir()) == sorted([here, with_disk, "locks"])

    def test_only_the_recorded_boot_is_admitted(self, tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
        file = tmp_path / "admitted"
        monkeypatch.setattr(compute_agent, "ADMITTED", file)
        assert not compute_agent.admitted("boot 1")
        file.write_text("boot 1")
        assert compute_agent.admitted("boot 1")
        assert not compute_agent.admitted("boot 2")
