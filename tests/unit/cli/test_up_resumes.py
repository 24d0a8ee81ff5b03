"""`nines up` detects a host that is fenced during the build. Its processes die shortly before it is reported off."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from fournines.cli import bring_up
from fournines.hosts import lab
from fournines.state import State


@pytest.fixture
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> State:
    monkeypatch.setenv("NINES_STATE", str(tmp_path))
    monkeypatch.setattr(bring_up, "OFF_WITHIN_S", 2.0)
    return State("lab")


def fake_power(monkeypatch: pytest.MonkeyPatch, *states: Mapping[str, str]) -> list[object]:
    """Make `lab.running` return these states in turn, repeating the last. Returns the list of calls."""
    left, calls = list(states), list[object]()

    def running(state: State) -> Mapping[str, Any]:
        calls.append(state)
        return left.pop(0) if len(left) > 1 else left[0]

    monkeypatch.setattr(lab, "running", running)
    return calls


def test_a_host_that_powers_off_a_moment_later_is_found(state: State, monkeypatch: pytest.MonkeyPatch):
    on, off = {"c1": "on", "c3": "on"}, {"c1": "on", "c3": "off"}
    fake_power(monkeypatch, on, on, off)
    assert bring_up._powered_off_hosts(state) == ["c3"]  # pyright: ignore[reportPrivateUsage]


def test_a_host_that_is_already_off_is_found_immediately(state: State, monkeypatch: pytest.MonkeyPatch):
    calls = fake_power(monkeypatch, {"c1": "off"})
    assert bring_up._powered_off_hosts(state) == ["c1"]  # pyright: ignore[reportPrivateUsage]
    assert len(calls) == 1


def test_the_wait_ends_if_no_host_powers_off(state: State, monkeypatch: pytest.MonkeyPatch):
    fake_power(monkeypatch, {"c1": "on"})
    assert bring_up._powered_off_hosts(state) == []  # pyright: ignore[reportPrivateUsage]
