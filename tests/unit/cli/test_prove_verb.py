"""`nines prove` without a running cloud: invalid arguments and their errors."""

from __future__ import annotations

import pytest
import typer
from cli_result import Nines

from fournines.cli.verbs.prove import duration


@pytest.mark.parametrize(
    ("text", "seconds"), [("90s", 90), ("30m", 1800), ("8h", 28800), ("2d", 172800), ("1.5h", 5400)]
)
def test_durations(text: str, seconds: float) -> None:
    assert duration(text) == seconds


@pytest.mark.parametrize("text", ["", "8", "h", "-1h", "0s", "8 hours", "1h30m"])
def test_invalid_durations(text: str) -> None:
    with pytest.raises(typer.BadParameter, match="90s, 30m, 8h, 2d"):
        duration(text)


def test_a_limit_is_required(nines: Nines) -> None:
    result = nines("prove")
    assert result.code == 2
    assert "--for 8h" in result.err
    assert nines("prove", "--for", "8 hours").code == 2


def test_resume_takes_no_other_options(nines: Nines) -> None:
    assert nines("prove", "--resume", "--seed", "0").code == 2
    result = nines("prove", "--resume", "--connections", "kept")
    assert result.code == 2
    assert "--resume" in result.err
    assert "original options" in result.err


@pytest.mark.parametrize("words", [("drill", "null"), ("prove", "--drills", "3")])
def test_there_are_two_kinds_of_connections(nines: Nines, words: tuple[str, ...]) -> None:
    result = nines(*words, "--connections", "keep")
    assert result.code == 2
    for word in ("--connections", "'keep'", "'fresh'", "'kept'"):
        assert word in result.err


def test_only_optional_probes_can_be_requested(nines: Nines) -> None:
    assert nines("prove", "--resume", "--probe", "create-to-answer").code == 2
    result = nines("prove", "--drills", "3", "--probe", "token")
    assert (result.code, result.codes) == (7, ["PROBE-UNKNOWN"])
    assert "token" in result.err
    assert "attach, create-to-answer" in result.err


def test_nothing_to_resume(nines: Nines) -> None:
    result = nines("prove", "--resume")
    assert (result.code, result.codes, result.out) == (7, ["CAMPAIGN-NOT-RESUMABLE"], "")
    assert "lab" in result.err


def test_an_unknown_class_lists_the_valid_ones(nines: Nines) -> None:
    result = nines("prove", "--drills", "3", "--classes", "o,Z")
    assert (result.code, result.codes) == (7, ["CAMPAIGN-CLASS-UNKNOWN"])
    assert ": Z\n" in result.err
    assert "osd-loss (O)" in " ".join(result.err.split())


def test_an_unknown_fault_suggests_the_closest_name(nines: Nines) -> None:
    result = nines("prove", "--drills", "3", "--faults", "null,power-los")
    assert (result.code, result.codes) == (7, ["FAULT-UNKNOWN"])
    assert "power-loss?" in result.err
