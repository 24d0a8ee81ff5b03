"""Renders a document as GitHub-flavoured Markdown."""

from __future__ import annotations

import re
from collections.abc import Iterable

from fournines.design.document.blocks import (
    Block,
    Bullets,
    Document,
    Figure,
    Heading,
    Paragraph,
    Section,
    Span,
    Table,
    Text,
    printable,
    spans,
)

# `cmp[1-3]` and `min_size` are not markup, and stay readable.
_MARKUP = re.compile(r"[\\`*<>&|~$#]|(?<![^\W_])_|_(?![^\W_])|(?<=\])[(:]|^\(|:(?=//)|(?<=www)\.")
_LIST_MARKER = re.compile(r"^(\d+(?=[.)](?: |$))|(?=[-+]))")


def to_markdown(document: Document) -> str:
    contents = " · ".join(f"[{each.title}](#{each.anchor})" for each in document.sections)
    head = f"# {_text(document.title)}\n\n{_text(document.origin)}\n\n{contents}\n"
    return "\n".join([head, *map(section_markdown, document.sections)])


def section_markdown(section: Section) -> str:
    return "\n\n".join([f"## {section.title}", *map(_block, section.blocks)]) + "\n"


def _block(block: Block) -> str:
    match block:
        case Heading():
            return f"### {_text(block.text)}"
        case Paragraph():
            return _line(block.text)
        case Bullets():
            return "\n".join(f"- {_line(item)}" for item in block.items)
        case Table():
            rule = "".join("--:|" if at in block.numeric else "---|" for at in range(len(block.header)))
            return "\n".join([_row(block.header), f"|{rule}", *map(_row, block.rows)])
        case Figure():
            source = "\n".join(printable(line).rstrip() for line in block.source)
            fence = "`" + max(["``", *re.findall("`+", source)], key=len)
            return f"{fence}{block.language}\n{source}\n{fence}\n\n{_line(block.caption)}"


def _row(cells: Iterable[Text]) -> str:
    return f"| {' | '.join(map(_text, cells))} |"


def _line(text: Text) -> str:
    return _LIST_MARKER.sub(r"\1\\", _text(text).strip())


def _text(text: Text) -> str:
    return "".join(map(_span, spans(text)))


def _span(span: Span) -> str:
    if span.style == "break":
        return "<br>"
    if span.style == "code" and not re.search(r"[`|<]", span.text):
        return f"`{span.text}`"
    escaped = _MARKUP.sub(r"\\\g<0>", span.text)
    return f"**{escaped}**" if span.style in ("strong", "bad") else escaped
