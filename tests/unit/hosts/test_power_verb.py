"""`nines power` on a host over SSH whose BMC is the mock."""

from __future__ import annotations

import json
from collections.abc import Generator
from dataclasses import replace
from pathlib import Path

import pytest
from mock_bmc import MockBmc, serving
from typer.testing import CliRunner

from fournines.cli.app import application
from fournines.cli.clouds import load
from fournines.errors import HostError
from fournines.hosts.ssh import BmcSshHost
from fournines.ops.maintain.site import Site
from fournines.state import State


@pytest.fixture
def bmc(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Generator[MockBmc]:
    monkeypatch.setenv("NINES_STATE", str(tmp_path / "state"))
    cloud = load("metal-example")
    with serving(tmp_path) as server:
        access = replace(cloud.host("ctl1").ssh, address="127.0.0.1")
        fleet = {"ctl1": BmcSshHost("ctl1", access, tmp_path / "ssh", server.client())}
        monkeypatch.setattr("fournines.cli.clouds.connect", lambda _: (cloud, State(cloud.name), fleet))
        monkeypatch.setattr("fournines.hosts.fleet.redfish", lambda *_: server.client())
        monkeypatch.setattr(Site, "run", lambda *_: "")
        yield server


def nines(*words: str):
    return CliRunner().invoke(application("power"), ["power", *words])


def test_off_and_on(bmc: MockBmc) -> None:
    for words, power, changed in (
        (["status"], "on", False),
        (["off", "--force"], "off", True),
        (["status"], "off", False),
        (["on"], "on", True),
        (["on"], "on", False),
    ):
        done = nines(*words, "ctl1", "--json")
        result = json.loads(done.stdout)
        assert (done.exit_code, result["host"], result["power"], result["changed"]) == (0, "ctl1", power, changed)
    assert bmc.posts == ["ForceOff", "On"]


def test_cycle_with_the_host_first(bmc: MockBmc, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fournines.ops.maintain.power.FENCE_SETTLE_S", 0)
    done = nines("ctl1", "cycle", "--force", "--json")
    assert (done.exit_code, json.loads(done.stdout)["power"], bmc.posts) == (0, "on", ["ForceOff", "On"])


def test_status_fails_for_an_account_that_cannot_fence(bmc: MockBmc) -> None:
    bmc.role = "ReadOnly"
    error = nines("status", "ctl1").exception
    assert isinstance(error, HostError)
    assert error.code == "BMC-PERMISSION-DENIED"
    assert "ConfigureComponents" in error.message


@pytest.mark.parametrize("words", [["reset", "ctl1"], ["on"], ["on", "ctl1", "--force"]])
def test_wrong_usage(bmc: MockBmc, words: list[str]) -> None:
    assert (nines(*words).exit_code, bmc.posts) == (2, [])
