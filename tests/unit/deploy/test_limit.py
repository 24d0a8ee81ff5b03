"""`--limit`: which hosts it selects, and that it changes no others and drops no safety check."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from deploy_support import LocalHost, call_here, execute_doubles

from fournines.cli.clouds import load
from fournines.deploy import apply, driver, gather
from fournines.deploy.agent import programs
from fournines.deploy.limit import limited, select
from fournines.errors import NinesError
from fournines.events import silent
from fournines.model.resources import File, Unit
from fournines.model.steps import Command, HostPart, PreflightCheck, Stage, Step

Apply = Callable[..., set[str]]
FAILS = Command(awaits="nothing", argv=("false",))


@pytest.mark.parametrize(
    ("limits", "names"),
    [
        (["ctl1, net2", "sto9"], "ctl1 net2 sto9"),
        (["cmp1*"], "cmp10 cmp11 cmp12"),
        (["cmp[09-11]"], "cmp09 cmp10 cmp11"),
        (["role=network"], "net1 net2 net3"),
        (["rack=r2"], "ctl2 net2 sto4 sto5 sto6 cmp05 cmp06 cmp07 cmp08"),
    ],
)
def test_patterns(limits: list[str], names: str) -> None:
    assert select(load("racks"), limits) == {*names.split()}


@pytest.mark.parametrize("limit", ["", "ctl1,", "ctl9", "r*", "rack=r9", "row=1", "ctl[3-1]", "ctl[", "(", "compute"])
def test_a_pattern_that_matches_nothing_is_refused(limit: str) -> None:
    with pytest.raises(NinesError) as caught:
        select(load("racks"), [limit])
    assert caught.value.code == "HOST-UNKNOWN"


def stage(content: str, hosts: str = "c1 c2 g1 g2", sick: str = "") -> Stage:
    resources = (File(path="/etc/a.conf", content=content), Unit(name="a.service", reads=("/etc/a.conf",)))
    parts = (HostPart(host=name, resources=resources, health=FAILS if name == sick else None) for name in hosts.split())
    return Stage(name="a", after=(), parts=tuple(parts), timeout=0.1)


@pytest.fixture
def fleet(make_host: Callable[[str], LocalHost]) -> dict[str, LocalHost]:
    return {name: make_host(name) for name in ("c1", "c2", "g1", "g2", "n1")}


@pytest.fixture
def run(fleet: dict[str, LocalHost], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Apply:
    """Deploys all hosts but n1. The result applies a stage to some, and returns the hosts that changed."""
    monkeypatch.setattr(programs, "execute", execute_doubles)
    for module in (apply, driver, gather):
        monkeypatch.setattr(module, "call", call_here)

    def limited_apply(wanted: Stage, *names: str) -> set[str]:
        done = apply.apply(limited(load("lab"), (wanted,), fleet, names), fleet, silent, tmp_path / "journal")
        return {change.host for change in done.changes} | {host for host, *_ in (*done.moved, *done.steps)}

    limited_apply(stage("old"), *fleet)
    return limited_apply


def test_a_later_apply_changes_the_rest(run: Apply, fleet: dict[str, LocalHost]) -> None:
    assert run(stage("new"), "c1", "g1") == {"c1", "g1"}
    assert run(stage("new"), *fleet) == {"c2", "g2"}


def test_other_compute_hosts_are_not_contacted(run: Apply, fleet: dict[str, LocalHost]) -> None:
    del fleet["g2"]
    assert run(stage("new", sick="g2"), "c1", "g1") == {"c1", "g1"}


def test_a_controller_is_not_restarted_while_its_peer_is_down(run: Apply, fleet: dict[str, LocalHost]) -> None:
    with pytest.raises(NinesError, match="c2"):
        run(stage("new", sick="c2"), "c1")
    assert not [call for call in fleet["c1"].calls() if "restart" in call]


@pytest.mark.parametrize(
    ("wanted", "code"),
    [
        (stage("new", "c1 g1 n1"), "DEPLOY-LIMIT-REFUSED"),
        (stage("new", "c1"), "DEPLOY-LIMIT-REFUSED"),
        (replace(stage("new"), steps=(Step(name="x", host="c1", done=FAILS, run=FAILS),)), "DEPLOY-LIMIT-REFUSED"),
        (
            replace(
                stage("new"),
                preflight_checks=(PreflightCheck(host="c1", found=replace(FAILS, argv=("echo", "no")), remedy=""),),
            ),
            "PREFLIGHT-BLOCKED",
        ),
    ],
    ids=["a new host", "all are skipped", "a step elsewhere", "an obstacle elsewhere"],
)
def test_refusals_change_nothing(wanted: Stage, code: str, run: Apply, fleet: dict[str, LocalHost]) -> None:
    with pytest.raises(NinesError) as caught:
        run(wanted, "g1", "n1")
    assert caught.value.code == code
    assert fleet["g1"].path("/etc/a.conf").read_text() == "old"
