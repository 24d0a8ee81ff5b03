"""The `cells` section, and the hosts' `cell`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated

from pydantic import AfterValidator, Field

from fournines.model.spec.base import Model
from fournines.model.spec.document import Mapping, at, entries, place, text, words
from fournines.model.spec.problems import Problem, show

FIRST = "cell1"


def _name(name: str) -> str:
    # With the cloud's name it must fit the 32 characters of a Galera cluster's.
    if not re.fullmatch(r"[a-z]([a-z0-9-]{0,12}[a-z0-9])?", name):
        raise ValueError("must be at most 14 lower-case letters, digits and inner hyphens, starting with a letter")
    return name


CellName = Annotated[str, AfterValidator(_name)]


class Cell(Model):
    """A Nova cell with its own database, broker, conductors and console proxies."""

    id: Annotated[int, Field(ge=2, le=99)]
    """A unique number from 2 to 99, which never changes. The cell's consoles are on port 6100 + id of the VIP."""


def check(root: Mapping) -> Iterator[Problem]:
    """Every cell has its own name, id and controllers, and every host names a cell that it can be in."""
    declared, first = entries(at(root, "cells")), text(at(root, "cell")) or FIRST
    controlled: set[str | None] = set()

    def problem(message: str, *loc: str) -> Problem:
        return Problem(place(root, loc, key=True), f"{'.'.join(loc)}: {message}", code="FILE-BAD-CELL")

    for name, (_, node) in entries(at(root, "hosts")).items():
        roles, cell = {word for word, _ in words(at(node, "roles"))}, text(at(node, "cell"))
        if "cell" in roles:
            controlled.add(cell)
        if cell is not None and cell != first and cell not in declared:
            message = f"hosts.{name}.cell: {show(cell)} is not declared under `cells`"
            mark = place(root, ("hosts", name, "cell"))
            yield Problem(mark, message, cell, [first, *declared], code="FILE-UNKNOWN-NAME")
        elif "control" in roles and ("cell" in roles or cell not in (None, first)):
            yield problem(f"a controller serves {first} and cannot be in another cell; use other hosts", "hosts", name)
        elif "cell" in roles and cell not in declared:
            yield problem("the role cell needs `cell: NAME`, with a name declared under `cells`", "hosts", name)
        elif cell is not None and roles.isdisjoint(("cell", "compute", "control")):
            yield problem("only hosts with the role cell or compute are in a cell; remove it", "hosts", name, "cell")
    ids: dict[str, str] = {}
    for name, (_, node) in declared.items():
        if name in (first.lower(), "cell0"):
            yield problem("the controllers already hold a cell of this name; choose another", "cells", name)
        elif name not in controlled:
            yield problem(f"has no controllers; add three hosts with `roles: [cell]` and `cell: {name}`", "cells", name)
        number = (text(at(node, "id")) or "").lstrip("+0")
        if number and ids.setdefault(number, name) != name:
            yield problem(f"{ids[number]} has the same id; choose another", "cells", name, "id")
