"""`nines explain` for error and status codes, and the list of all codes. Findings are in test_check_verb.py."""

from __future__ import annotations

import pytest
from cli_result import Nines

from fournines import codes
from fournines.cli.verbs.explain import explain
from fournines.design import checks


def test_the_list_has_the_findings_and_then_the_other_codes(nines: Nines) -> None:
    result = nines("explain")
    assert result.code == 0
    lines = result.out.splitlines()
    listed = [word for line in lines if (word := line.partition(" ")[0]).isupper()]
    assert listed == [*checks.codes(), *codes.catalogue()]
    assert max(map(len, lines)) <= 80


def test_every_code_is_explained_within_80_columns(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "200")
    for code, known in {**checks.codes(), **codes.catalogue()}.items():
        explain(code)
        out = capsys.readouterr().out
        assert out.split()[0].rstrip(":") == code
        for text in (known.title, known.why, known.fix):
            assert "".join(text.split()) in "".join(out.split())
        assert ("\naccept:\n" in out) == (code in checks.codes() and checks.codes()[code].builds), code
        assert max(map(len, out.splitlines())) <= 80, code


def test_case_is_ignored(nines: Nines) -> None:
    result = nines("explain", "Host-unreachable")
    assert result == nines("explain", "HOST-UNREACHABLE")
    assert result.code == 0
    assert result.out.startswith("HOST-UNREACHABLE: ")


@pytest.mark.parametrize(("typo", "code"), [("host-unreachble", "HOST-UNREACHABLE"), ("SPOF-HOTS", "SPOF-HOST")])
def test_a_near_miss_suggests_the_code(nines: Nines, typo: str, code: str) -> None:
    result = nines("explain", typo)
    assert (result.code, result.codes, result.out) == (1, ["CODE-UNKNOWN"], "")
    assert f"did you mean {code}?" in result.err


@pytest.mark.parametrize("nonsense", ["", "x" * 5000, "\x00", "é☃"], ids=["empty", "long", "nul", "unicode"])
def test_nonsense_gets_a_short_error(nines: Nines, nonsense: str) -> None:
    result = nines("explain", nonsense)
    assert (result.code, result.codes, result.out) == (1, ["CODE-UNKNOWN"], "")
    assert max(map(len, result.err.splitlines())) <= 80
