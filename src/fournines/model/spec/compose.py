"""Builds a document from YAML tokens.

Rejects tags, a second document that is not empty, non-string keys and control characters. Accepts aliases and merge
keys as long as the expanded tree stays below MAX_NODES.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from fournines.model.spec.document import Entry, Mapping, Node, Scalar, Sequence
from fournines.model.spec.problems import Mark, Problem, Problems, show
from fournines.model.spec.tokens import Token

MAX_NODES = 200_000
MAX_DEPTH = 32
MERGE = "<<"


def compose(tokens: Iterator[Token], *, last_wins: bool = False) -> tuple[Mapping, list[Problem]]:
    """The document, and the problems with its individual nodes. `last_wins`: allow duplicate keys, as Ansible does.

    Raises Problems if there is no usable document: invalid YAML, empty, too deep or too large.
    """
    composer = _Composer(tokens, last_wins)
    try:
        return composer.document(), composer.problems
    except Problems as fatal:
        raise Problems([*composer.problems, *fatal.problems]) from None


@dataclass(slots=True)
class _Composer:
    tokens: Iterator[Token]
    last_wins: bool
    problems: list[Problem] = field(default_factory=list[Problem])
    anchors: dict[str, tuple[Node, int]] = field(default_factory=dict[str, tuple["Node", int]])
    """Anchor -> node and number of values in it."""
    nodes: int = 0

    def document(self) -> Mapping:
        root: Node | None = None
        start = Mark(1, 1)
        for token in self.tokens:
            if token.kind == "document":
                start = token.mark
            elif token.kind == "scalar" and token.text is None:
                continue
            elif root is None:
                root = self.node(token, 0)
            else:
                self.report(start, "a second YAML document; a file holds one cloud", code="FILE-UNSUPPORTED-YAML")
                break
        if root is None:
            text = "the file is empty; it needs at least name, networks and hosts"
            raise Problems([Problem(Mark(1, 1), text, code="FILE-EMPTY")])
        if not isinstance(root, Mapping):
            text = "expected `key: value` lines, beginning with `name:`"
            raise Problems([Problem(root.mark, text, code="FILE-SYNTAX")])
        return root

    def report(self, mark: Mark, text: str, *, code: str) -> None:
        self.problems.append(Problem(mark, text, code=code))

    def grow(self, mark: Mark, by: int) -> None:
        self.nodes += by
        if self.nodes > MAX_NODES:
            raise Problems([Problem(mark, f"more than {MAX_NODES} values (aliases expanded)", code="FILE-TOO-LARGE")])

    def node(self, token: Token, depth: int) -> Node:
        if depth > MAX_DEPTH:
            raise Problems([Problem(token.mark, f"nested deeper than {MAX_DEPTH} levels", code="FILE-TOO-LARGE")])
        if token.kind == "alias":
            return self.alias(token)
        before = self.nodes
        self.grow(token.mark, 1)
        if token.tag:
            self.report(token.mark, f"YAML tags are not supported: {show(token.tag)}", code="FILE-UNSUPPORTED-YAML")
        if token.kind == "sequence":
            node = Sequence(tuple(self.node(item, depth + 1) for item in self.until_end()), token.mark)
        elif token.kind == "mapping":
            node = self.mapping(token.mark, depth)
        else:
            node = Scalar(token.text, token.mark)
            if token.text and not token.text.replace("\n", "").replace("\t", "").isprintable():
                what = "a no-break space (U+00A0)" if "\xa0" in token.text else "control characters"
                self.report(token.mark, f"{what} in {show(token.text)}", code="FILE-ENCODING")
        # Register the anchor last: an alias inside its own anchor is then undefined, so the tree has no cycles.
        if token.anchor:
            self.anchors[token.anchor] = node, self.nodes - before
        return node

    def until_end(self) -> Iterator[Token]:
        for token in self.tokens:
            if token.kind == "end":
                return
            yield token

    def alias(self, token: Token) -> Node:
        if token.anchor not in self.anchors:
            name = show(token.anchor)
            self.report(token.mark, f"undefined or recursive alias {name}", code="FILE-SYNTAX")
            return Scalar(None, token.mark)
        node, size = self.anchors[token.anchor]
        self.grow(token.mark, size)
        return node

    def mapping(self, mark: Mark, depth: int) -> Mapping:
        found: dict[str, Entry] = {}
        for token in self.until_end():
            key = self.node(token, depth + 1)
            value = self.node(next(self.tokens), depth + 1)
            if not isinstance(key, Scalar) or key.text is None:
                self.report(token.mark, "a key must be a string", code="FILE-UNSUPPORTED-YAML")
            elif key.text in found and not self.last_wins:
                line = found[key.text].key.line
                text = f"duplicate key {show(key.text)}, first at line {line}"
                if key.text == MERGE:
                    text += "; to merge several, write `<<: [*a, *b]`"
                self.report(token.mark, text, code="FILE-DUPLICATE-KEY")
            else:
                found[key.text] = Entry(token.mark, value)
        return Mapping(self.merged(found) if MERGE in found else found, mark)

    def merged(self, own: dict[str, Entry]) -> dict[str, Entry]:
        """The entries with `<<` replaced by those that it names. Own keys win, then the earlier source."""
        mark, value = own[MERGE]
        inherited: dict[str, Entry] = {}
        for source in value.items if isinstance(value, Sequence) else (value,):
            if isinstance(source, Mapping):
                inherited |= {key: entry for key, entry in source.entries.items() if key not in inherited}
            else:
                self.report(mark, "a merge key needs mappings: `<<: *a` or `<<: [*a, *b]`", code="FILE-SYNTAX")
        found: dict[str, Entry] = {}
        for key, entry in own.items():
            found |= {name: own.get(name, each) for name, each in inherited.items()} if key == MERGE else {key: entry}
        return found
