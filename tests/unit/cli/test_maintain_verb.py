"""`nines maintain` without a running cloud: it changes nothing, and reports the state as unknown."""

from __future__ import annotations

import contextlib
import io
import json
from typing import Any

import pytest
from cli_result import Nines
from rich.console import Console

from fournines.ops import status_table
from fournines.ops.maintain import StillRunning, lines
from fournines.ops.maintain.run import Done
from fournines.ops.update.run import Result


def test_an_unknown_host_suggests_a_similar_one(nines: Nines) -> None:
    result = nines("maintain", "s11")
    assert (result.code, result.codes) == (5, ["HOST-UNKNOWN"])
    assert "did you mean s1?" in result.err


def test_done_needs_a_host(nines: Nines) -> None:
    result = nines("maintain", "--done")
    assert result.code == 2
    assert "needs a host" in result.err


def test_an_unreachable_cloud_is_refused(nines: Nines) -> None:
    result = nines("maintain", "s1")
    assert (result.code, result.codes, result.out) == (1, ["MAINTAIN-CLOUD-UNHEALTHY"], "")
    assert "s1" in result.err
    assert "s2 is unreachable" in result.err


def test_an_unreadable_maintenance_state_is_reported_as_unknown(nines: Nines) -> None:
    result = nines("maintain", "s1", "--done")
    assert (result.code, result.codes, result.out) == (1, ["MAINTAIN-STATE-UNKNOWN"], "")
    assert "s1" in result.err
    result = nines("maintain", "--json")
    assert result.code == 1
    found = json.loads(result.out)
    assert found["cloud"] == "lab"
    assert found["maintenance"] == {}
    assert {"control", "storage"} <= set(found["unknown"])
    assert f"unknown for: {', '.join(found['unknown'])}\n" in nines("maintain").out


@pytest.fixture
def unlocked(monkeypatch):
    monkeypatch.setattr("fournines.deploy.lock.cloud_lock", lambda *_: contextlib.nullcontext())


@pytest.mark.usefixtures("unlocked")
@pytest.mark.parametrize(("left", "codes"), [(StillRunning("a runs"), ["MAINTAIN-GUESTS-REMAIN"]), ("a is off", [])])
def test_a_drain_fails_while_a_guest_runs_there(nines, monkeypatch, left, codes):
    monkeypatch.setattr("fournines.ops.maintain.run.enter", lambda *_: Done("g1", ("compute",), (left,), 1.0))
    result = nines("maintain", "g1", "--json")
    assert (result.code, result.codes, json.loads(result.out)["left"]) == (len(codes), codes, [left])


@pytest.mark.usefixtures("unlocked")
def test_an_update_fails_while_a_host_needs_its_reboot(nines, monkeypatch):
    monkeypatch.setattr("fournines.ops.update.run.update", lambda *_: Result(skipped={"g1": ["a GPU"]}))
    result = nines("update", "--json")
    assert (result.code, result.codes) == (1, ["UPDATE-REBOOT-POSTPONED"])
    assert json.loads(result.out)["skipped"] == {"g1": ["a GPU"]}


@pytest.mark.parametrize("width", [80, 120])
def test_status_lists_hosts_in_maintenance(width: int) -> None:
    (line,) = lines({"s1": ("storage", "control")})
    assert line == "s1 is in maintenance (storage, control): nines maintain s1 --done"
    console = Console(record=True, width=width, file=io.StringIO(), highlight=False)
    found: dict[str, Any] = {
        "hosts": {},
        "quorum": {},
        "remarks": [],
        "certificates": {},
        "clouds_yaml": None,
        "problems": [],
        "maintenance_unknown": [],
    }
    status_table.draw(found | {"maintenance": {"s1": ["storage", "control"]}, "ok": True, "cloud": "lab"}, console)
    assert line in console.export_text()
