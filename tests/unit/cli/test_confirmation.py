"""Verbs that destroy data or interrupt customers ask first. What they would do is faked."""

from __future__ import annotations

import io
import sys
from pathlib import Path

import pytest
from cli_result import Nines

from fournines.cli import clouds
from fournines.errors import NinesError
from fournines.hosts import lab
from fournines.state import State


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.fixture(autouse=True)
def removed(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The labs that were taken down. Standard input is a pipe that says yes."""
    names: list[str] = []
    monkeypatch.setattr(lab, "down", lambda name, *_: names.append(name))
    monkeypatch.setattr(lab, "leftovers", lambda _: [])
    monkeypatch.setattr(sys, "stdin", io.StringIO("y\n"))
    return names


def create(*names: str) -> None:
    for name in names:
        (State(name).lab / "hosts").mkdir(parents=True)


def test_down_needs_yes_without_a_terminal(nines: Nines, removed: list[str]) -> None:
    create("lab")
    result = nines("down")
    assert (result.code, result.codes, removed) == (1, ["DOWN-UNCONFIRMED"], [])
    assert (nines("down", "--yes").code, removed) == (0, ["lab"])


@pytest.mark.parametrize(("answer", "expected"), [("y\n", ["regions-two", "regions"]), ("\n", []), ("", [])])
def test_down_asks_once_and_names_every_region(nines: Nines, monkeypatch, removed, answer, expected) -> None:
    create("regions", "regions-two")
    monkeypatch.setattr(sys, "stdin", Terminal(answer))
    result = nines("down", "regions")
    assert removed == expected
    assert result.codes == ([] if expected else ["DOWN-UNCONFIRMED"])
    question, _ = result.err.split("[y/N]")
    assert "regions-two and regions" in question


def test_down_does_not_ask_if_it_deletes_nothing(nines: Nines, removed: list[str]) -> None:
    assert nines("down").code == 0
    create("lab")
    assert (nines("down", "--keep-data").code, removed) == (0, ["lab"])


def test_down_leaves_the_state_of_real_hosts_whose_file_is_invalid(nines: Nines, removed, tmp_path: Path) -> None:
    file = tmp_path / "prod.yaml"
    file.write_text("name: prod\nhosts: [\n")
    assert (nines("down", str(file), "--yes").code, removed) == (0, [])


@pytest.mark.parametrize("verb", [("drill", "power-loss", "--target", "vip"), ("prove", "--drills", "1")], ids=str)
def test_faults_on_real_hosts_need_a_yes(nines: Nines, monkeypatch: pytest.MonkeyPatch, verb) -> None:
    def started(*_: object, **__: object) -> None:
        raise NinesError("started", code="DRILL-FAILED")

    monkeypatch.setattr(clouds, "connect", lambda given: (clouds.load(given), None, {}))
    monkeypatch.setattr("fournines.drills.drill.drill", started)
    monkeypatch.setattr("fournines.drills.campaign.prepare.CampaignCloud", started)
    assert nines(*verb, "--cloud", "metal-example").codes == ["DRILL-UNCONFIRMED"]
    assert nines(*verb, "--cloud", "metal-example", "--yes").codes == ["DRILL-FAILED"]
    assert nines(*verb, "--cloud", "lab").codes == ["DRILL-FAILED"]


def test_retiring_the_fernet_secret_needs_a_yes(nines: Nines, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(clouds, "connect", lambda *_, **__: pytest.fail("it went on"))
    assert nines("secrets", "retire", "fernet").codes == ["SECRETS-RETIRE-UNCONFIRMED"]
