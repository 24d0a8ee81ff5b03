"""`nines lost` warns, and asks for confirmation on a terminal. The operation itself is faked."""

from __future__ import annotations

import io
import json
import os
import pty
import sys
from collections.abc import Callable, Iterator

import pytest
from cli_result import Nines

from fournines.ops.maintain import confirm_off

PROMPT = "[y/N]"


@pytest.fixture(autouse=True)
def declared(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The hosts that were declared lost."""
    hosts: list[str] = []

    def declare_lost(site: object, names: list[str]) -> tuple[str, ...]:
        hosts.extend(names)
        return ("c1", "c2")

    monkeypatch.setattr(confirm_off, "declare_lost", declare_lost)
    return hosts


@pytest.fixture
def type_in(monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], object]]:
    """Makes standard input a pty, and returns a function that types into it."""
    master, slave = pty.openpty()
    with os.fdopen(slave) as terminal:
        monkeypatch.setattr(sys, "stdin", terminal)
        yield lambda text: os.write(master, text.encode())
    os.close(master)


@pytest.mark.parametrize("hosts", [["c3"], ["g1"], ["c3", "g1"]], ids="+".join)
def test_a_terminal_is_asked_once_after_the_warnings(nines: Nines, type_in, declared: list[str], hosts) -> None:
    type_in("y\n")
    result = nines("lost", *hosts, "--json")
    assert (result.code, declared) == (0, hosts)
    assert json.loads(result.out)["lost"] == hosts
    warnings, _ = result.err.split(PROMPT)
    assert ("Committed writes" in warnings) == ("c3" in hosts)
    assert ("corrupt" in warnings) == ("g1" in hosts)


@pytest.mark.parametrize("host", ["c3", "g1"])
@pytest.mark.parametrize("answer", ["n\n", "\n"], ids=["no", "default"])
def test_declining_changes_nothing(nines: Nines, type_in, declared: list[str], host: str, answer: str) -> None:
    type_in(answer)
    result = nines("lost", host)
    assert (result.code, result.codes, declared) == (1, ["LOST-NOT-CONFIRMED"], [])


def test_end_of_input_changes_nothing(nines: Nines, type_in, declared: list[str]) -> None:
    type_in("\x04")
    assert (nines("lost", "c3").code, declared) == (1, [])


def test_yes_skips_the_prompt(nines: Nines, type_in, declared: list[str]) -> None:
    type_in("n\n")
    result = nines("lost", "c3", "--yes")
    assert (result.code, declared) == (0, ["c3"])
    assert PROMPT not in result.err
    assert "c1, c2" in result.out


@pytest.mark.parametrize("stdin", [io.StringIO("y\n"), None], ids=["pipe", "closed"])
def test_without_a_terminal_it_needs_yes(
    nines: Nines, monkeypatch: pytest.MonkeyPatch, declared: list[str], stdin: io.StringIO | None
) -> None:
    monkeypatch.setattr(sys, "stdin", stdin)
    result = nines("lost", "c3")
    assert (result.code, result.codes, declared) == (1, ["LOST-NOT-CONFIRMED"], [])
    assert "Committed writes" in result.err
    assert PROMPT not in result.err
    assert (nines("lost", "c3", "--yes").code, declared) == (0, ["c3"])


def test_the_help_warns_of_lost_writes(nines: Nines) -> None:
    assert "committed writes may be lost" in " ".join(nines("lost", "--help").out.split())
