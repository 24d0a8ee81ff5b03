"""What an apply says besides what it did: for whom it waited in vain, and what Pacemaker could not do."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from fournines.cli import build
from fournines.cli.clouds import load
from fournines.deploy import apply, inspect
from fournines.deploy.inspect import HostView, ServiceView
from fournines.errors import WaitError
from fournines.events import Event, silent
from fournines.state import State


@pytest.mark.parametrize(
    ("standby", "remedy"),
    [(["c1"], "c1 is in maintenance (control): nines maintain c1 --done; then run it again"), ([], "nines logs c1")],
)
def test_who_is_in_maintenance_is_named(
    standby: list[str], remedy: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))

    def waits(*_: Any) -> None:
        raise WaitError("c1: waited 600 s for keystone to answer", "nines logs c1")

    def seen(*_: Any) -> dict[str, HostView]:
        return {"c2": HostView(True, "", {"pacemaker": ServiceView(None, {"standby": standby}, "")})}

    monkeypatch.setattr(apply, "apply", waits)
    monkeypatch.setattr(inspect, "inspect", seen)
    with pytest.raises(WaitError) as caught:
        build.build(load("lab"), State("lab"), {}, silent, always_prove=False)
    assert caught.value.remedy == remedy


def test_a_host_that_cannot_be_fenced_is_told_and_holds_up_nothing() -> None:
    class Here:
        name = "c1"

        def argv(self, command: Sequence[str]) -> list[str]:
            return ["sh", "-c", f"echo '{json.dumps({'unfenced': ['g1'], 'idle': []})}'"]

    told: list[Event] = []
    build._tell_unfenced(load("lab"), {"c1": Here()}, told.append)  # pyright: ignore[reportPrivateUsage]
    (event,) = told
    assert event.kind == "note"
    assert event.text.startswith("pacemaker cannot fence g1")
    build._tell_unfenced(load("lab"), {}, told.append)  # pyright: ignore[reportPrivateUsage]
