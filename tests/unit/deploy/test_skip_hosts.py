"""An apply while a host is dead."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from fournines.cli import build
from fournines.cli.clouds import load
from fournines.deploy import apply, base
from fournines.deploy import stages as deploy
from fournines.deploy.apply import Outcome
from fournines.deploy.skip_hosts import cloud_without, refuse_unless_left, stages_without
from fournines.deploy.transport import united
from fournines.errors import HostError, NinesError
from fournines.events import silent
from fournines.model.steps import Stage
from fournines.state import State


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> State:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("lab")


def test_nothing_is_done_on_a_host_that_is_left(state: State) -> None:
    cloud = load("lab")
    every = deploy.stages(cloud, state.vault())
    left = stages_without(every, ["g1"])
    assert {part.host for stage in left for part in stage.parts} == {host.name for host in cloud.hosts} - {"g1"}
    steps = {(stage.name, step.host) for stage in left for step in stage.steps}
    missing = {(stage.name, step.host) for stage in every for step in stage.steps} - steps
    assert missing == {("base", "g1")}, "what it does for itself alone"


def test_nor_is_it_asked_for_afterwards() -> None:
    rest = cloud_without(load("lab"), ["g1"])
    assert "g1" not in {host.name for host in rest.hosts}
    assert [host.name for host in rest.services["nova-compute"].hosts] == ["g2"]


@pytest.mark.parametrize(("name", "why"), [("c2", "c2 is for control"), ("s1", "s1 is for storage"), ("g9", "no host")])
def test_the_cloud_cannot_do_without_each(name: str, why: str) -> None:
    with pytest.raises(NinesError, match=why):
        refuse_unless_left(load("lab"), ["g1", name])


@pytest.mark.parametrize(
    ("dead", "remedy"),
    [
        ("g2", "is it up?; or go on without: nines apply --without n1 --without g2"),
        ("g1, g2", "is it up?; or go on without: nines apply --without n1 --without g1 --without g2"),
        ("c1", "is it up?"),
        ("c1, g2", "is it up?"),
    ],
)
def test_who_does_not_answer_is_told_how_to_go_on(
    dead: str, remedy: str, state: State, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fails(*_: Any) -> None:
        raise HostError(dead, "no answer", "is it up?")

    monkeypatch.setattr(apply, "apply", fails)
    with pytest.raises(HostError) as caught:
        build.build(load("lab"), state, {}, silent, always_prove=False, without=["n1"])
    assert caught.value.remedy == remedy


@pytest.mark.parametrize(("other", "told"), [("g2", " --without g1 --without g2"), ("c1", None)])
def test_so_are_several_of_which_ssh_says_an_address_each(
    other: str, told: str | None, state: State, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fails(*_: Any) -> None:
        raise united([united([HostError("g1", "no route to 10.0.0.1")]), HostError(other, "no route to 10.0.0.2")])

    monkeypatch.setattr(apply, "apply", fails)
    with pytest.raises(HostError) as caught:
        build.build(load("lab"), state, {}, silent, always_prove=False)
    assert caught.value.remedy == (f"or go on without: nines apply{told}" if told else "")


def test_nobody_waits_for_a_host_that_was_never_there(state: State, monkeypatch: pytest.MonkeyPatch) -> None:
    """Of a first build too: Nova was to know all compute hosts before it ended."""
    applied: list[Stage] = []

    def takes(stages: tuple[Stage, ...], *_: Any) -> Outcome:
        applied.extend(stages)
        return Outcome((), (), (), 0)

    monkeypatch.setattr(apply, "apply", takes)
    build.build(load("lab"), state, {}, silent, always_prove=False, without=["g1"])
    (step,) = [step for stage in applied for step in stage.steps if step.name == "map the compute hosts into the cell"]
    assert "'g2'" in str(step)
    assert "g1" not in str(step)


def test_nor_do_new_hosts_try_to_reach_it(state: State) -> None:
    cloud = replace(load("lab"), provider="ssh", away=frozenset({"g1"}))
    tried = [step for step in base.stage(cloud, state.vault()).steps if step.name == "reach the other hosts"]
    assert tried
    assert not [step.host for step in tried if '"g1"' in str(step.run.stdin)]
