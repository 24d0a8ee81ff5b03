"""Every error and status line in the source has a code, and `nines explain` knows it."""

import ast
import re
from pathlib import Path

import pytest

import fournines
from fournines import codes, errors
from fournines.design import checks

SOURCE = Path(fournines.__file__).parent
PACKAGES = sorted(path.parent.name for path in SOURCE.glob("*/__init__.py"))
CODED = {"BmcError", "BrokenError", "Refusal", "StatusLine"} | {name for name in vars(errors) if name.endswith("Error")}
SHAPE = re.compile(r"[A-Z][A-Z0-9]*(-[A-Z0-9]+)*")
RETIRED = {"UPGRADE-CELLS", "UPGRADE-SUPERVISED"}
"""Released codes that nothing raises any more. `nines explain` must still know them."""


def modules(folder):
    for path in sorted(folder.rglob("*.py")):
        yield path.relative_to(SOURCE), ast.parse(path.read_text())


def calls(folder):
    for path, module in modules(folder):
        yield from ((f"{path}:{node.lineno}", node) for node in ast.walk(module) if isinstance(node, ast.Call))


def literals(node):
    return {each.value for each in ast.walk(node) if isinstance(each, ast.Constant) and isinstance(each.value, str)}


@pytest.mark.parametrize("package", PACKAGES)
def test_errors_and_status_lines_have_a_known_code(package):
    known, uncoded, unknown = {*codes.catalogue(), *checks.codes()}, [], []
    for place, node in calls(SOURCE / package):
        given = [keyword.value for keyword in node.keywords if keyword.arg == "code"]
        if getattr(node.func, "id", "") in CODED and not given:
            uncoded.append(place)
        named = {text for value in given for text in literals(value) if SHAPE.fullmatch(text)}
        unknown += [(place, code) for code in named - known]
    assert (uncoded, unknown) == ([], [])


def test_every_code_is_used():
    used = {text for _, module in modules(SOURCE) for text in literals(module)}
    assert set(codes.catalogue()) - used == RETIRED


def test_codes_are_well_formed_and_differ_from_findings():
    assert set(codes.catalogue()) & set(checks.codes()) == set()
    for code, each in codes.catalogue().items():
        assert SHAPE.fullmatch(code)
        assert len(f"{code:<28} {each.title}") <= 80, code
        assert each.why, code
        assert each.fix, code
