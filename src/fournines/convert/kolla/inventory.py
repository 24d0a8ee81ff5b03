"""Ansible's INI inventory: hosts with ranges and variables, `:children` and `:vars`."""

from __future__ import annotations

import re
import shlex
import string
from dataclasses import dataclass, field
from pathlib import Path

from fournines.convert.kolla.files import read_text
from fournines.model.spec.problems import Mark, Problem, show, spec_error
from fournines.model.spec.ranges import MAX_LENGTH

_SECTION = re.compile(r"\[([^]:\s]+)(?::(children|vars))?\]\s*(?:[#;].*)?")
_RANGE = re.compile(r"\[(?:([0-9]{0,9}):([0-9]{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9][0-9]{0,8}))?\]")
_NOT_INVENTORIES = (".md", ".txt", ".rst", ".bak", ".orig", ".retry", ".cfg", "~")


@dataclass(slots=True)
class Inventory:
    folder: Path
    """Holds group_vars and host_vars."""
    hosts: dict[str, dict[str, object]] = field(default_factory=dict[str, dict[str, object]])
    """Host -> the variables on its lines."""
    members: dict[str, set[str]] = field(default_factory=dict[str, set[str]])
    children: dict[str, set[str]] = field(default_factory=dict[str, set[str]])
    group_vars: dict[str, dict[str, object]] = field(default_factory=dict[str, dict[str, object]])

    def groups_of(self, host: str) -> list[str]:
        """The host's groups in Ansible's order of precedence: parents before children, then by name."""
        direct = {group for group, members in self.members.items() if host in members}
        return sorted(self._with_ancestors(direct) - {"all"}, key=lambda group: (self._depth(group), group))

    def _parents(self, groups: set[str]) -> set[str]:
        return {parent for parent, children in self.children.items() if children & groups and parent != "all"}

    def _with_ancestors(self, groups: set[str]) -> set[str]:
        while new := self._parents(groups) - groups:
            groups = groups | new
        return groups

    def _depth(self, group: str) -> int:
        depth, level = 0, {group}
        # The limit ends a cycle of groups.
        while (level := self._parents(level)) and depth < len(self.children):
            depth += 1
        return depth


def read_inventory(path: Path) -> Inventory:
    """One file, or the files of a folder. Raises SpecError."""
    inventory = Inventory(path if path.is_dir() else path.parent)
    files = [path]
    if path.is_dir():
        files = sorted(
            each for each in path.glob("[!.]*") if each.is_file() and not each.name.endswith(_NOT_INVENTORIES)
        )
    for file in files:
        _read(file, inventory)
    if not any("control" in inventory.groups_of(host) for host in inventory.hosts):
        raise spec_error(path, [Problem(Mark(1, 1), "no host is in the group [control]", code="KOLLA-BAD-INVENTORY")])
    return inventory


def _read(file: Path, inventory: Inventory) -> None:
    group, kind = "ungrouped", None
    for number, raw in enumerate(read_text(file).splitlines(), start=1):
        line = raw.strip()
        if not line or line[0] in "#;":
            continue
        try:
            if section := _SECTION.fullmatch(line):
                group, kind = section[1], section[2]
            elif kind == "children":
                inventory.children.setdefault(group, set()).add(line.split()[0])
            elif kind == "vars":
                key, value = _assignment(line)
                inventory.group_vars.setdefault(group, {})[key] = re.sub(r"""^(["'])(.*)\1$""", r"\2", value)
            else:
                _add_hosts(line, group, inventory)
        except ValueError as error:
            raise spec_error(file, [Problem(Mark(number, 1), str(error), code="KOLLA-BAD-INVENTORY")]) from None


def _assignment(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not equals:
        raise ValueError("expected NAME=VALUE")
    return key.strip(), value.strip()


def _add_hosts(line: str, group: str, inventory: Inventory) -> None:
    pattern, *words = shlex.split(line, comments=True)
    if pattern == "---" or pattern.endswith(":"):
        raise ValueError("this is YAML; expected an inventory in INI format")
    own = dict(map(_assignment, words))
    if port := re.fullmatch(r"(.+):([0-9]+)", pattern):
        pattern, own["ansible_port"] = port[1], port[2]
    for host in _expanded(pattern):
        if not re.fullmatch(r"\w[\w.-]*", host, re.ASCII):
            raise ValueError(f"expected [group], a host name, or a range such as node[01:03], not {show(pattern)}")
        inventory.hosts.setdefault(host, {}).update(own)
        inventory.members.setdefault(group, set()).add(host)


def _expanded(pattern: str) -> list[str]:
    """Several ranges in one name multiply."""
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
