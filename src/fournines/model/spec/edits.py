"""Applies `--set PATH=VALUE` overrides to a document, for what-if questions without a second file.

PATH is keys joined by dots, as in `hosts.net3.rack`. It names a range as the file spells it, or a single host or rack
of that range. VALUE is YAML and may contain ranges; an empty VALUE removes the key.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from fournines.model.spec.compose import compose
from fournines.model.spec.document import Entry, Mapping, Node, Scalar
from fournines.model.spec.problems import Mark, Problem, Problems, show
from fournines.model.spec.tokens import tokens

_KEY = re.compile(r"((?:[^.\[=]|\[[^\]=]*\])+)(?:\.|$)")
"""A dot inside brackets does not separate keys."""


@dataclass(frozen=True, slots=True)
class Edit:
    text: str
    """The argument as given."""
    path: tuple[str, ...]
    value: Node | None
    """None: remove the key."""


def parse(texts: Iterable[str]) -> tuple[Edit, ...]:
    """Raises Problems, with one problem for each argument that cannot be parsed."""
    edits: list[Edit] = []
    problems: list[Problem] = []
    for text in texts:
        try:
            edits.append(_parse(text))
        except Problems as error:
            reason = error.problems[0].text
            problems.append(Problem(Mark(1, 1), f"--set {show(text)}: {reason}", code="FILE-BAD-OVERRIDE"))
    if problems:
        raise Problems(problems)
    return tuple(edits)


def _parse(text: str) -> Edit:
    path, equals, value = text.partition("=")
    keys = tuple(_KEY.findall(path))
    if not equals or not keys or sum(map(len, keys)) + len(keys) - 1 != len(path):
        raise _bad_override(Mark(1, 1), "expected PATH=VALUE, such as hosts.c3.rack=r2")
    if not value.strip():
        return Edit(text, keys, None)
    # Parse the value as a line of a file, so that braces and ranges follow the same rules.
    root, problems = compose(tokens(f"value: {value}\n".encode("utf-8", "surrogatepass")))
    if problems:
        raise Problems(problems[:1])
    if set(root.entries) != {"value"}:
        raise _bad_override(Mark(1, 1), "the value is not one YAML value")
    return Edit(text, keys, root.entries["value"].value)


def _bad_override(mark: Mark, text: str) -> Problems:
    return Problems([Problem(mark, text, code="FILE-BAD-OVERRIDE")])


def applies_before_expansion(root: Mapping, edit: Edit) -> bool:
    """Whether the edit addresses the document as written, and not a single host or rack of a range."""
    section, *rest = edit.path
    node = root.entries.get(section)
    if section not in ("racks", "hosts") or node is None or not rest or not isinstance(node.value, Mapping):
        return True
    return rest[0] in node.value.entries or "[" in rest[0]


def apply(root: Mapping, edits: Sequence[Edit]) -> Mapping:
    """The document with these edits applied; the last one wins. A new key takes its parent's position.

    Raises Problems if a path passes through a value that is not a mapping, or a key to remove does not exist.
    """
    for edit in edits:
        root = _put(root, edit, edit.path)
    return root


def _put(node: Mapping, edit: Edit, path: tuple[str, ...]) -> Mapping:
    key, *rest = path
    entry = node.entries.get(key)
    entries = dict(node.entries)
    if not rest:
        if edit.value is None:
            if entry is None:
                raise _bad_override(node.mark, f"--set {show(edit.text)}: no key {show(key)} to remove")
            del entries[key]
        else:
            mark = entry.key if entry else node.mark
            entries[key] = Entry(mark, _moved(edit.value, mark))
        return Mapping(entries, node.mark)
    below = entry.value if entry else Mapping({}, node.mark)
    if isinstance(below, Scalar) and below.text is None:
        below = Mapping({}, below.mark)
    if not isinstance(below, Mapping):
        raise _bad_override(below.mark, f"--set {show(edit.text)}: {show(key)} is not a mapping")
    entries[key] = Entry(entry.key if entry else node.mark, _put(below, edit, tuple(rest)))
    return Mapping(entries, node.mark)


def _moved(node: Node, mark: Mark) -> Node:
    """A copy of the node at `mark`: an edit has no position of its own in the file."""
    if isinstance(node, Scalar):
        return Scalar(node.text, mark)
    if isinstance(node, Mapping):
        return Mapping({key: Entry(mark, _moved(entry.value, mark)) for key, entry in node.entries.items()}, mark)
    return type(node)(tuple(_moved(item, mark) for item in node.items), mark)
