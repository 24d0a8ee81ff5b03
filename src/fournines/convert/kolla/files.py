"""Reads the YAML and INI files of a site. Errors are SpecErrors with file, line and column."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import cast

from fournines.model.spec import tokens
from fournines.model.spec.compose import compose
from fournines.model.spec.document import plain
from fournines.model.spec.problems import Mark, Problem, Problems, spec_error

VAULT = "$ANSIBLE_VAULT"

Ini = dict[str, dict[str, list[str]]]
"""Section -> key -> its values; a key may be repeated."""


def files_below(folder: Path) -> list[Path]:
    """The files that are not hidden, sorted. Follows links, except those to a folder that contains them."""
    found: list[Path] = []
    for parent, folders, names in os.walk(folder, followlinks=True):
        here = Path(parent)
        above = {each.resolve() for each in (here, *here.absolute().parents)}
        folders[:] = [name for name in folders if name[0] != "." and (here / name).resolve() not in above]
        found += [here / name for name in names if name[0] != "."]
    return sorted(found)


def read_text(path: Path) -> str:
    try:
        return tokens.decode(tokens.read(path))
    except Problems as error:
        raise spec_error(path, error.problems) from None


def read_yaml(path: Path) -> dict[str, object]:
    """Scalars stay strings, and tags such as `!vault` are ignored."""
    try:
        root, _ = compose(tokens.tokens(tokens.read(path)), last_wins=True)
    except Problems as error:
        if error.problems[-1].code == "FILE-EMPTY":
            return {}
        raise spec_error(path, error.problems[-1:]) from None
    return cast("dict[str, object]", plain(root))


def read_ini(path: Path) -> Ini:
    """A file in oslo.config's format, where only [DEFAULT] is case-sensitive. configparser would lose repeated keys."""
    found: Ini = {}
    section: dict[str, list[str]] | None = None
    values: list[str] = []
    for number, line in enumerate(read_text(path).splitlines(), start=1):
        text = line.strip()
        if not text or text[0] in "#;":
            values = []
        elif header := re.fullmatch(r"\[([^]]+)\]", text):
            section, values = found.setdefault(header[1] if header[1] == "DEFAULT" else header[1].lower(), {}), []
        elif line[0].isspace() and values:
            values[-1] += f"\n{text}"
        elif section is not None and (option := re.fullmatch(r"([^=:]+?)\s*[=:]\s*([\"']?)(.*)\2", text)):
            values = section.setdefault(option[1], [])
            values.append(option[3])
        else:
            raise spec_error(path, [Problem(Mark(number, 1), "expected [section] or key = value", code="FILE-SYNTAX")])
    return found
