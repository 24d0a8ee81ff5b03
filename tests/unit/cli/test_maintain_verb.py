"""`nines maintain` without a running cloud: it changes nothing, and reports the state as unknown."""

from __future__ import annotations

import io
import json
from typing import Any

import pytest
from cli_result import Nines
from rich.console import Console

from fournines.ops import status_table
from fournines.ops.maintain import lines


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
    }
    status_table.draw(found | {"maintenance": {"s1": ["storage", "control"]}, "ok": True, "cloud": "lab"}, console)
    assert line in console.export_text()
