"""Hints in the output of an apply: hosts in maintenance after a timeout, and hosts that Pacemaker cannot fence."""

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
def test_the_remedy_of_a_timeout_names_hosts_in_maintenance(
    standby: list[str], remedy: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))

    def time_out(*_: Any) -> None:
        raise WaitError("c1: waited 600 s for keystone to answer", "nines logs c1")

    def views(*_: Any) -> dict[str, HostView]:
        return {"c2": HostView(True, "", {"pacemaker": ServiceView(None, {"standby": standby}, "")})}

    monkeypatch.setattr(apply, "apply", time_out)
    monkeypatch.setattr(inspect, "inspect", views)
    with pytest.raises(WaitError) as caught:
        build.build(load("lab"), State("lab"), {}, silent, always_verify=False)
    assert caught.value.remedy == remedy


def test_an_unfenceable_host_is_a_note_and_not_an_error() -> None:
    class FakeHost:
        name = "c1"

        def argv(self, command: Sequence[str]) -> list[str]:
            return ["sh", "-c", f"echo '{json.dumps({'unfenced': ['g1'], 'idle': []})}'"]

    events: list[Event] = []
    build._warn_about_fencing(load("lab"), {"c1": FakeHost()}, events.append)  # pyright: ignore[reportPrivateUsage]
    (event,) = events
    assert event.kind == "note"
    assert "fence g1" in event.text
    build._warn_about_fencing(load("lab"), {}, events.append)  # pyright: ignore[reportPrivateUsage]
