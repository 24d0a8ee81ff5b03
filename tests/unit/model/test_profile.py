"""The profile is the one place where a lab's cloud differs from one on real hosts."""

from __future__ import annotations

import ast
from dataclasses import fields
from pathlib import Path

import fournines
from fournines.model.profile import LAB, METAL

SOURCE = Path(fournines.__file__).parent
MAY_COMPARE = ("model/spec/", "model/resolve", "model/profile.py", "hosts/fleet.py")
MAY_COMPARE += ("cli/bring_up.py", "cli/clouds.py", "cli/verbs/up.py")
"""Validation of the cloud file, and the choice of the host driver."""


def compares_provider(node: ast.AST) -> bool:
    if not isinstance(node, ast.Compare):
        return False
    return any(isinstance(each, ast.Constant) and each.value in ("lab", "ssh") for each in ast.walk(node)) and any(
        word in ast.unparse(node) for word in ("provider", "profile.name")
    )


def test_only_the_choice_of_a_host_driver_compares_the_provider():
    found = {
        str(path.relative_to(SOURCE))
        for path in SOURCE.rglob("*.py")
        if any(compares_provider(node) for node in ast.walk(ast.parse(path.read_text())))
    }
    assert "hosts/fleet.py" in found
    assert [path for path in found if not path.startswith(MAY_COMPARE)] == []


def test_every_field_differs_between_lab_and_metal():
    assert [each.name for each in fields(LAB) if getattr(LAB, each.name) == getattr(METAL, each.name)] == []
