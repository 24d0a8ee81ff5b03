"""Expands ranges: `c[1-3]` stands for c1, c2 and c3; `[01-12]` keeps its leading zeros.

A range in a host or rack name declares one entry per number. Ranges in the entry's values expand in lockstep with the
name, and must have the same length. A host's `services` are exempt: brackets there belong to the service's own syntax.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from fournines.model.spec.compose import MAX_NODES
from fournines.model.spec.document import Entry, Mapping, Node, Scalar, Sequence, at
from fournines.model.spec.problems import Mark, Problem, Problems, show

RANGE = re.compile(r"\[([0-9]+)-([0-9]+)\]")
_FOREIGN_RANGE = re.compile(r"\[\s*[0-9]+\s*(?:[-:,\u2013]|\.\.+)\s*[0-9]+[^][]*\]")
"""Range syntax of other tools, recognised to give a helpful error: [1:3], [1..3], [1,2,3]."""
MAX_LENGTH = 5000


def expand(root: Mapping) -> tuple[Mapping, list[Problem]]:
    """The document with every range under `hosts` and `racks` expanded. Each copy keeps the range's position.

    Raises Problems if the result has more than MAX_NODES values.
    """
    expander = _Expander()
    sections = dict(root.entries)
    for section in ("racks", "hosts"):
        node = at(root, section)
        if isinstance(node, Mapping):
            sections[section] = Entry(root.entries[section].key, expander.section(section, node))
    return Mapping(sections, root.mark), expander.problems


@dataclass(slots=True)
class _Expander:
    problems: list[Problem] = field(default_factory=list[Problem])
    nodes: int = 0

    def section(self, section: str, node: Mapping) -> Mapping:
        found: dict[str, Entry] = {}
        for key, (mark, value) in node.entries.items():
            before = len(self.problems)
            names = self.numbers(key, mark)
            # After a bad range in the name, length mismatches in the values are meaningless.
            label = "" if len(self.problems) > before else key
            for name, variant in zip(names, self.variants(value, len(names), label, top=True), strict=True):
                if name in found:
                    line = found[name].key.line
                    text = f"{section}.{name[:60]} is declared twice: here and at line {line}"
                    self.problems.append(Problem(mark, text, code="FILE-DUPLICATE-KEY"))
                else:
                    found[name] = Entry(mark, variant)
        return Mapping(found, node.mark)

    def bad_range(self, mark: Mark, text: str) -> None:
        self.problems.append(Problem(mark, text, code="FILE-BAD-RANGE"))

    def numbers(self, text: str, mark: Mark) -> list[str]:
        """Expand a string, several ranges in lockstep. A bad range is reported and yields the string unchanged."""
        parts = RANGE.split(text)
        if len(parts) == 1:
            if _FOREIGN_RANGE.search(text):
                self.bad_range(mark, f"invalid range syntax in {show(text)}; write [1-3]")
            return [text]
        columns: list[list[str]] = []
        for low, high in zip(parts[1::3], parts[2::3], strict=True):
            if max(len(low), len(high)) > 9 or int(high) - int(low) >= MAX_LENGTH:
                self.bad_range(mark, f"the range in {show(text)} is longer than {MAX_LENGTH}")
                return [text]
            if int(high) < int(low):
                self.bad_range(mark, f"the range in {show(text)} ends before it begins")
                return [text]
            columns.append([str(number).zfill(len(low)) for number in range(int(low), int(high) + 1)])
        if len({len(column) for column in columns}) > 1:
            self.bad_range(mark, f"the ranges in {show(text)} differ in length")
            return [text]
        first, *literals = parts[0::3]
        return [
            first + "".join(number + literal for number, literal in zip(row, literals, strict=True))
            for row in zip(*columns, strict=True)
        ]

    def variants(self, node: Node, length: int, name: str, *, top: bool = False, literal: bool = False) -> list[Node]:
        """`length` copies of a node with its ranges expanded in lockstep. A node without ranges is shared.

        With an empty `name`, length mismatches are not reported. `top`: the node is a whole entry. `literal`: its
        values are only counted.
        """
        self.nodes += length
        if self.nodes > MAX_NODES:
            text = f"more than {MAX_NODES} values (ranges expanded)"
            raise Problems([Problem(node.mark, text, code="FILE-TOO-LARGE")])
        if isinstance(node, Scalar):
            return [node] * length if literal else list(self.scalars(node, length, name))
        if isinstance(node, Sequence):
            columns = [self.variants(item, length, name, literal=literal) for item in node.items]
            if all(column[0] is item for column, item in zip(columns, node.items, strict=True)):
                return [node] * length
            return [Sequence(tuple(column[i] for column in columns), node.mark) for i in range(length)]
        entries = node.entries
        columns = [
            self.variants(entry.value, length, name, literal=literal or (top and key == "services"))
            for key, entry in entries.items()
        ]
        if all(column[0] is entry.value for column, entry in zip(columns, entries.values(), strict=True)):
            return [node] * length
        return [
            Mapping(
                {
                    key: Entry(entry.key, column[i])
                    for (key, entry), column in zip(entries.items(), columns, strict=True)
                },
                node.mark,
            )
            for i in range(length)
        ]

    def scalars(self, node: Scalar, length: int, name: str) -> list[Scalar]:
        if node.text is None or not (RANGE.search(node.text) or _FOREIGN_RANGE.search(node.text)):
            return [node] * length
        before = len(self.problems)
        texts = self.numbers(node.text, node.mark)
        if len(texts) != length and name and len(self.problems) == before:
            what = f"has length {length}" if RANGE.search(name) else "has no range"
            problem = f"the range in {show(node.text)} has length {len(texts)}, but the name {show(name)} {what}"
            self.bad_range(node.mark, problem)
        return [Scalar(texts[i % len(texts)], node.mark) for i in range(length)]
