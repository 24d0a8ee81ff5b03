"""Ansible's INI inventory: hosts with ranges and variables, `:children` and `:vars`."""

from __future__ import annotations

import ast
import re
import shlex
import string
import warnings
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple, cast

from fournines.convert.kolla.files import files_below, read_text
from fournines.errors import SpecError
from fournines.model.spec.problems import Mark, Problem, show, spec_error
from fournines.model.spec.ranges import MAX_LENGTH

_SECTION = re.compile(r"\[([^]:\s]+)(?::(children|vars))?\]\s*(?:[#;].*)?")
_RANGE = re.compile(r"\[(?:([0-9]{0,9}):([0-9]{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9][0-9]{0,8}))?\]")
_NOT_INVENTORIES = (".md", ".txt", ".rst", ".bak", ".orig", ".retry", ".cfg", "~")
VARIABLE_FOLDERS = ("group_vars", "host_vars")
MAX_HOSTS = 10_000
_MAX_ENTRIES = 50 * MAX_HOSTS
"""Of hosts in groups, and of their variables."""


class Definition(NamedTuple):
    """One assignment of a variable."""

    value: object
    source: str
    """The file, for an inventory with the line; empty for a default."""


Definitions = dict[str, Definition]
_Line = tuple[Path, int]


@dataclass(slots=True)
class Inventory:
    folder: Path
    """Holds group_vars and host_vars."""
    hosts: dict[str, Definitions] = field(default_factory=dict[str, Definitions])
    """Host -> the variables on its lines."""
    listed_in: dict[str, set[str]] = field(default_factory=dict[str, set[str]])
    """Host -> the groups that name it directly."""
    parents: dict[str, set[str]] = field(default_factory=dict[str, set[str]])
    """Has every group."""
    group_vars: dict[str, Definitions] = field(default_factory=dict[str, Definitions])
    ranks: dict[str, tuple[int, int, str]] = field(default_factory=dict[str, tuple[int, int, str]])
    """Ansible's order of precedence among groups: by depth, `ansible_group_priority` and name."""
    _lineages: dict[frozenset[str], list[str]] = field(default_factory=dict[frozenset[str], list[str]])

    def groups_of(self, host: str) -> list[str]:
        return self.with_ancestors(self.listed_in[host] - {"all", "ungrouped"} or {"ungrouped"})

    def with_ancestors(self, groups: set[str]) -> list[str]:
        """By rising precedence, without `all`."""
        if (key := frozenset(groups)) not in self._lineages:
            found, new = set(groups), groups
            while new := {parent for group in new for parent in self.parents[group]} - found:
                found |= new
            self._lineages[key] = sorted(found - {"all"}, key=self.ranks.__getitem__)
        return self._lineages[key]


def read_inventory(path: Path) -> Inventory:
    """One file, or the files below a folder. Raises SpecError."""
    inventory = Inventory(path if path.is_dir() else path.parent, parents={"all": set(), "ungrouped": set()})
    files = [path]
    if path.is_dir():
        files = [
            each
            for each in files_below(path)
            if not each.name.endswith(_NOT_INVENTORIES) and not {*each.relative_to(path).parts} & {*VARIABLE_FOLDERS}
        ]
    parser = _Parser(inventory)
    for file in files:
        parser.read(file)
    parser.link_groups()
    if not any("control" in inventory.groups_of(host) for host in inventory.hosts):
        raise _error((path, 1), "no host is in the group [control]")
    return inventory


def _error(line: _Line, text: str) -> SpecError:
    return spec_error(line[0], [Problem(Mark(line[1], 1), text, code="KOLLA-BAD-INVENTORY")])


class _Parser:
    def __init__(self, inventory: Inventory) -> None:
        self._inventory = inventory
        self._links: dict[tuple[str, str], _Line] = {}
        """By (parent, child)."""
        self._referred: dict[str, _Line] = {}
        self._priorities: dict[str, int] = {}
        self._entries = 0

    def read(self, file: Path) -> None:
        group, kind = "ungrouped", None
        for number, raw in enumerate(read_text(file).splitlines(), start=1):
            line, source = raw.strip(), f"{file.name}:{number}"
            if not line or line[0] in "#;":
                continue
            try:
                if section := _SECTION.fullmatch(line):
                    group, kind = section[1], section[2]
                    if kind == "vars":
                        self._referred.setdefault(group, (file, number))
                    else:
                        self._inventory.parents.setdefault(group, set())
                elif kind == "children":
                    if not (child := re.fullmatch(r"([^]:\s]+)\s*(?:#.*)?", line)):
                        raise ValueError("expected the name of one group")
                    self._links[group, child[1]] = self._referred[child[1]] = file, number
                elif kind == "vars":
                    self._add_variable(group, *_assignment(line, source))
                else:
                    self._add_hosts(line, group, source)
            except ValueError as error:
                raise _error((file, number), str(error)) from None

    def link_groups(self) -> None:
        parents, ranks = self._inventory.parents, self._inventory.ranks
        for group, line in self._referred.items():
            if group not in parents:
                raise _error(line, f"the group {show(group)} is not declared; correct the name, or add its section")
        for group in parents.keys() - {"all"}:
            parents[group].add("all")
        for parent, child in self._links:
            parents[child].add(parent)
        try:
            order = list(TopologicalSorter({group: sorted(each) for group, each in parents.items()}).static_order())
        except CycleError as error:
            cycle: list[str] = error.args[1]
            line = max(self._links[link] for link in pairwise(cycle) if link in self._links)
            raise _error(line, f"groups contain each other: {' > '.join(cycle)}; remove one of the children") from None
        for group in order:
            depth = max((ranks[parent][0] + 1 for parent in parents[group]), default=0)
            ranks[group] = depth, self._priorities.get(group, 1), group

    def _add_variable(self, group: str, name: str, definition: Definition) -> None:
        if name == "ansible_group_priority":
            if not re.fullmatch(r"-?[0-9]{1,9}", str(definition.value)):
                raise ValueError(f"{name} must be an integer")
            self._priorities[group] = int(str(definition.value))
        self._inventory.group_vars.setdefault(group, {})[name] = definition

    def _add_hosts(self, line: str, group: str, source: str) -> None:
        pattern, *words = shlex.split(line, comments=True)
        if pattern == "---" or pattern.endswith(":"):
            raise ValueError("this is YAML; expected an inventory in INI format")
        own = dict(_assignment(word, source) for word in words)
        if port := re.fullmatch(r"(.+):([0-9]+)", pattern):
            pattern = port[1]
            own.setdefault("ansible_port", Definition(port[2], source))
        for host in _expanded(pattern):
            if not re.fullmatch(r"\w[\w.-]*", host, re.ASCII):
                raise ValueError(f"expected [group], a host name, or a range such as node[01:03], not {show(pattern)}")
            self._inventory.hosts.setdefault(host, {}).update(own)
            self._inventory.listed_in.setdefault(host, set()).add(group)
            self._entries += 1 + len(own)
            if len(self._inventory.hosts) > MAX_HOSTS or self._entries > _MAX_ENTRIES:
                raise ValueError(
                    f"more than {MAX_HOSTS} hosts, or {_MAX_ENTRIES} memberships and host variables; correct the "
                    "ranges, or convert one region at a time"
                )


def _assignment(text: str, source: str) -> tuple[str, Definition]:
    """Ansible reads a value as a Python literal, which a comment may follow. Anything else is text, `#` included."""
    key, equals, written = (part.strip() for part in text.partition("="))
    if not equals:
        raise ValueError("expected NAME=VALUE")
    try:
        with warnings.catch_warnings(action="ignore"):
            value = _as_text(ast.literal_eval(written))
    except (ValueError, SyntaxError, TypeError, MemoryError, RecursionError):
        value = written
    return key, Definition(value, source)


def _as_text(value: object) -> object:
    """Scalars as strings, as in `read_yaml`."""
    if isinstance(value, list | tuple):
        return [_as_text(item) for item in cast("list[object]", value)]
    return str(value) if isinstance(value, int | float) else value


def _expanded(pattern: str) -> list[str]:
    """Several ranges in one name multiply."""
    if len(pattern) > 300:
        raise ValueError(f"{show(pattern)} is too long for a host name")
    names = [pattern]
    while found := _RANGE.search(names[0]):
        low, high, first, last, step = found.groups()
        if high is None:
            letters = string.ascii_letters
            items = list(letters[letters.index(first) : letters.index(last) + 1 : int(step or 1)])
        else:
            numbers = range(int(low or 0), int(high) + 1, int(step or 1))
            items = [str(number).zfill(len(low)) for number in numbers[: MAX_LENGTH + 1]]
        if not 0 < len(names) * len(items) <= MAX_LENGTH:
            raise ValueError(f"the range in {show(pattern)} must name 1 to {MAX_LENGTH} hosts")
        names = [name.replace(found[0], item, 1) for name in names for item in items]
    return names
