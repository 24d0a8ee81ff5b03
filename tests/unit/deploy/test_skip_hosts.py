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
from fournines.deploy.rolling.runner import Runner
from fournines.deploy.skip_hosts import cloud_without, require_skippable, stages_without
from fournines.deploy.transport import combine_errors
from fournines.errors import HostError, NinesError
from fournines.events import silent
from fournines.model.steps import Stage
from fournines.state import State


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> State:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    return State("lab")


def test_a_skipped_host_has_no_parts_or_steps(state: State) -> None:
    cloud = load("lab")
    every = deploy.stages(cloud, state.vault())
    left = stages_without(every, ["g1"])
    assert {part.host for stage in left for part in stage.parts} == {host.name for host in cloud.hosts} - {"g1"}
    steps = {(stage.name, step.host) for stage in left for step in stage.steps}
    missing = {(stage.name, step.host) for stage in every for step in stage.steps} - steps
    assert missing == {("base", "g1")}, "only its own base steps are dropped"


def test_a_skipped_host_is_not_verified() -> None:
    rest = cloud_without(load("lab"), ["g1"])
    assert "g1" not in {host.name for host in rest.hosts}
    assert [host.name for host in rest.services["nova-compute"].hosts] == ["g2"]


@pytest.mark.parametrize(
    ("name", "code", "pattern"),
    [
        ("c2", "DEPLOY-HOST-REQUIRED", r"c2.* control"),
        ("s1", "DEPLOY-HOST-REQUIRED", r"s1.* storage"),
        ("g9", "HOST-UNKNOWN", "g9"),
    ],
)
def test_required_and_unknown_hosts_cannot_be_skipped(name: str, code: str, pattern: str) -> None:
    with pytest.raises(NinesError, match=pattern) as caught:
        require_skippable(load("lab"), ["g1", name])
    assert caught.value.code == code


@pytest.mark.parametrize(
    ("dead", "flags"),
    [
        ("g2", " --without n1 --without g2"),
        ("g1, g2", " --without n1 --without g1 --without g2"),
        ("c1", None),
        ("c1, g2", None),
    ],
)
def test_the_remedy_suggests_skipping_an_unreachable_host(
    dead: str, flags: str | None, state: State, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fails(*_: Any) -> None:
        raise HostError(dead, "no answer", "is it up?")

    monkeypatch.setattr(apply, "apply", fails)
    with pytest.raises(HostError) as caught:
        build.build(load("lab"), state, {}, silent, always_verify=False, without=["n1"])
    if flags:
        assert caught.value.remedy.startswith("is it up?; ")
        assert caught.value.remedy.endswith(f"nines apply{flags}")
    else:
        assert caught.value.remedy == "is it up?"


@pytest.mark.parametrize(("other", "flags"), [("g2", " --without g1 --without g2"), ("c1", None)])
def test_the_remedy_covers_hosts_with_different_errors(
    other: str, flags: str | None, state: State, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fails(*_: Any) -> None:
        raise combine_errors(
            [combine_errors([HostError("g1", "no route to 10.0.0.1")]), HostError(other, "no route to 10.0.0.2")]
        )

    monkeypatch.setattr(apply, "apply", fails)
    with pytest.raises(HostError) as caught:
        build.build(load("lab"), state, {}, silent, always_verify=False)
    if flags:
        assert caught.value.remedy.endswith(f"nines apply{flags}")
    else:
        assert caught.value.remedy == ""


def test_cell_mapping_ignores_a_skipped_host(state: State, monkeypatch: pytest.MonkeyPatch) -> None:
    """Even in a first build, Nova's cell mapping must not wait for a skipped compute host."""
    applied: list[Stage] = []

    def record(stages: tuple[Stage, ...], *_: Any) -> Outcome:
        applied.extend(stages)
        return Outcome((), (), (), 0)

    monkeypatch.setattr(apply, "apply", record)
    build.build(load("lab"), state, {}, silent, always_verify=False, without=["g1"], runner=Runner("apply", silent))
    (step,) = [step for stage in applied for step in stage.steps if step.name == "map the compute hosts into the cell"]
    assert "'g2'" in str(step)
    assert "g1" not in str(step)


def test_the_connectivity_test_ignores_a_skipped_host(state: State) -> None:
    cloud = replace(load("lab"), provider="ssh", away=frozenset({"g1"}))
    tried = [step for step in base.stage(cloud, state.vault()).steps if step.name == "reach the other hosts"]
    assert tried
    assert not [step.host for step in tried if '"g1"' in str(step.run.stdin)]
