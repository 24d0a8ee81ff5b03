"""`nines check` and `nines explain`: output and exit status."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest
from cli_result import CliResult, Nines

from fournines.design import checks
from fournines.design.checks import Check

GOOD = Path(__file__).parents[2] / "support/good.yaml"
ONE_FEED = ("--set", "racks.r1.feeds=[a]", "--set", "racks.r2.feeds=[a]", "--set", "racks.r3.feeds=[a]")
KEYS = ["code", "severity", "subject", "why", "fix", "place", "accepted"]


def listed(result: CliResult) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = json.loads(result.out)
    for each in found:
        assert [*each] == KEYS
        assert each["severity"] in ("error", "warning", "note")
        assert all(isinstance(each[key], str) and each[key] for key in KEYS[:-2])
        assert each["accepted"] is None or isinstance(each["accepted"], str)
    return found


@pytest.fixture
def one_feed(tmp_path: Path) -> Path:
    """good.yaml with a single power feed."""
    file = tmp_path / "one-feed.yaml"
    file.write_text(GOOD.read_text().replace("feeds: [a, b], switches: [s1, s2]", "feeds: [a], switches: [s1, s2]"))
    return file


def test_a_design_without_errors(nines: Nines) -> None:
    result = nines("check", str(GOOD))
    assert (result.code, result.err) == (0, "")
    assert re.fullmatch(r"good: 0 errors(, [0-9]+ warnings?)?(, [0-9]+ notes?)?", result.out.splitlines()[-1])
    output = nines("check", str(GOOD), "--json")
    assert output.code == 0
    assert not [each for each in listed(output) if each["severity"] == "error"]


def test_an_error_is_shown_with_its_location_and_exits_1(nines: Nines, one_feed: Path) -> None:
    result = nines("check", str(one_feed))
    assert (result.code, result.err) == (1, "")
    assert "error SPOF-FEED feed a\n" in result.out
    output = nines("check", str(one_feed), "--json")
    assert output.code == 1
    found = listed(output)
    assert found[0]["severity"] == "error"
    (feed,) = [each for each in found if each["code"] == "SPOF-FEED"]
    line = [number for number, text in enumerate(one_feed.read_text().splitlines(), 1) if text.startswith("feeds:")]
    assert feed["place"] == f"{one_feed}:{line[0]}:1"
    assert feed["subject"] == "feed a"
    assert feed["accepted"] is None


def test_text_matches_json_and_fits_80_columns(nines: Nines, one_feed: Path) -> None:
    result = nines("check", str(one_feed))
    heads = re.findall(r"^(error|warning|note) ([A-Z0-9-]+) (.+)$", result.out, re.MULTILINE)
    assert heads == [
        (each["severity"], each["code"], each["subject"]) for each in listed(nines("check", str(one_feed), "--json"))
    ]
    lines = [line for line in result.out.splitlines() if not line.startswith("  at ")]
    assert max(map(len, lines)) <= 80
    count = sum(severity == "error" for severity, _, _ in heads)
    assert lines[-1].startswith(f"good: {count} error")
    assert "\x1b" not in result.out


def test_accepted_errors_are_marked_and_exit_0(nines: Nines, one_feed: Path) -> None:
    codes = {each["code"] for each in listed(nines("check", str(one_feed), "--json")) if each["severity"] == "error"}
    assert len(codes) >= 2
    with one_feed.open("a") as file:
        file.write("accept:\n" + "".join(f"  {code}: a test of {code}\n" for code in sorted(codes)))
    result = nines("check", str(one_feed))
    assert result.code == 0
    assert "accepted SPOF-FEED feed a\n" in result.out
    assert "  accepted: a test of SPOF-FEED\n" in result.out
    assert re.search(r"^good: 0 errors\b.*, [0-9]+ accepted$", result.out, re.MULTILINE)
    found = listed(nines("check", str(one_feed), "--json"))
    assert {each["code"]: each["accepted"] for each in found if each["severity"] == "error"} == {
        code: f"a test of {code}" for code in codes
    }


def test_one_unaccepted_error_exits_1(nines: Nines, one_feed: Path) -> None:
    with one_feed.open("a") as file:
        file.write("accept: {SPOF-FEED: a test}\n")
    assert nines("check", str(one_feed)).code == 1


def test_an_invalid_file_gives_one_finding_per_location_and_exits_2(nines: Nines, tmp_path: Path) -> None:
    file = tmp_path / "wrong.yaml"
    file.write_text("name: lab\nhost: {}\nnetworks:\n  management: {cidr: nonsense}\n")
    result = nines("check", str(file), "--json")
    assert result.code == 2
    found = listed(result)
    assert {(each["code"], each["severity"]) for each in found} == {("SPEC", "error")}
    places = [each["place"] for each in found]
    assert len(places) == len({*places}) >= 2
    assert all(re.fullmatch(rf"{re.escape(str(file))}:[0-9]+:[0-9]+", place) for place in places)
    assert f"{file}:2:1" in places
    assert "host" in next(each["why"] for each in found if each["place"] == f"{file}:2:1")
    plain = nines("check", str(file))
    assert (plain.code, plain.out) == (2, "")
    assert sum(line.startswith(f"{file}:") for line in plain.err.splitlines()) == len(found)


def test_a_missing_file_is_a_finding_too(nines: Nines) -> None:
    result = nines("check", "labb", "--json")
    assert result.code == 2
    (found,) = listed(CliResult(2, result.out.replace('"place": ""', '"place": "none"'), ""))
    assert "did you mean lab?" in found["why"]
    assert found["place"] == "none"


def test_what_if(nines: Nines) -> None:
    assert nines("check", str(GOOD), *ONE_FEED).code == 1
    found = listed(nines("check", str(GOOD), *ONE_FEED, "--json"))
    assert "SPOF-FEED" in {each["code"] for each in found}
    assert nines("check", str(GOOD)).code == 0, "--set does not modify the file"


@pytest.mark.parametrize(
    ("change", "fragment"),
    [
        ("racks.r1", "expected PATH=VALUE"),
        ("racks.r9.feeds=[a, zz]", "zz"),
        ("hosts.nobody=", "nobody"),
        ("name.first=x", "name.first"),
    ],
)
def test_an_invalid_override_is_rejected(nines: Nines, change: str, fragment: str) -> None:
    result = nines("check", str(GOOD), "--set", change)
    assert (result.code, result.out) == (2, "")
    assert fragment in result.err
    found = listed(nines("check", str(GOOD), "--set", change, "--json"))
    assert any(fragment in each["why"] for each in found)


def test_two_clouds_are_rejected(nines: Nines) -> None:
    assert nines("check", "lab", "--cloud", "small").code == 2


def test_check_touches_no_state(nines: Nines, tmp_path: Path) -> None:
    nines("check", "lab")
    assert not (tmp_path / "state").exists()


def test_explain_lists_and_explains_every_code(nines: Nines) -> None:
    result = nines("explain")
    assert result.code == 0
    first_words = [line.split()[0] for line in result.out.splitlines() if line]
    assert [word for word in first_words if word in checks.codes()] == [*checks.codes()]
    for code, known in checks.codes().items():
        output = nines("explain", code)
        assert output.code == 0
        assert output.out.startswith(f"{code} ({known.severity}): {known.title}\n\n")
        # Compared without whitespace, since a line may break after a hyphen.
        assert "".join(known.why.split()) in "".join(output.out.split())
        assert (f"nines up --accept {code}" in output.out) == (known.severity == "error" and known.builds)
        assert ("not built" in output.out) == (not known.builds)
        assert (f"\naccept:\n  {code}: " in output.out) == known.builds
        body = output.out.splitlines()[1:]
        assert max(map(len, body)) <= 80, code


def test_explain_ignores_case_and_suggests_a_similar_code(nines: Nines) -> None:
    assert nines("explain", "spof-host").out.startswith("SPOF-HOST (")
    result = nines("explain", "SPOF-HOTS")
    assert (result.code, result.out) == (1, "")
    assert "SPOF-HOST" in result.err
    assert "CODE-UNKNOWN" in result.err
    for nonsense in ("", "x" * 5000, "\x00", "é☃"):
        assert nines("explain", nonsense).code == 1


def test_every_family_of_checks_has_codes_of_its_own() -> None:
    families: list[Check] = [*checks.catalogue().values()]
    codes = [code.code for family in families for code in family.codes]
    assert sorted(codes) == [*checks.codes()]
