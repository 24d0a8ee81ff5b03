"""The content of a document, independent of its format. Every string is literal text, never markup."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal, TypeAlias

from markupsafe import Markup

Tone = Literal["good", "bad", "unsure"]


@dataclass(frozen=True, slots=True)
class Span:
    text: str
    style: Literal["", "code", "strong", "break"] | Tone = ""


Text: TypeAlias = "str | Span | tuple[Text, ...]"


def spans(text: Text) -> Iterator[Span]:
    """The text as a flat sequence, with control characters replaced."""
    if isinstance(text, tuple):
        for each in text:
            yield from spans(each)
    elif isinstance(text, Span):
        yield Span(printable(text.text), text.style)
    else:
        yield Span(printable(text))


def printable(text: str) -> str:
    return "".join(each if each.isprintable() else " " for each in text)


def prose(text: str) -> Text:
    """Sets words in backticks as code. For our own messages, not for an operator's free text."""
    pieces = text.split("`")
    if len(pieces) % 2 == 0:
        return text
    return tuple(Span(piece, "code") if at % 2 else piece for at, piece in enumerate(pieces) if piece)


def lines(*texts: Text) -> Text:
    """The non-empty texts, each on its own line."""
    return tuple(part for text in texts if text for part in (Span(" ", "break"), text))[1:]


@dataclass(frozen=True, slots=True)
class Heading:
    text: str


@dataclass(frozen=True, slots=True)
class Paragraph:
    text: Text


@dataclass(frozen=True, slots=True)
class Bullets:
    items: Sequence[Text]


@dataclass(frozen=True, slots=True)
class Table:
    """The first cell of a row is its header. A table without rows is left out."""

    header: Sequence[str]
    rows: Sequence[Sequence[Text]]
    widths: Sequence[int]
    """The columns' shares of the page, in per cent."""
    numeric: Sequence[int] = ()
    """Indexes of the right-aligned columns."""


@dataclass(frozen=True, slots=True)
class Figure:
    caption: str
    panels: Sequence[Markup]
    """SVG images. Lines and pages may break between them."""
    source: Sequence[str]
    """The same diagram as the lines of a Markdown code block."""
    language: Literal["text", "mermaid"] = "text"


Block = Heading | Paragraph | Bullets | Table | Figure


@dataclass(frozen=True, slots=True)
class Section:
    title: str
    blocks: Sequence[Block]

    @property
    def anchor(self) -> str:
        return self.title.lower().replace(" ", "-")


@dataclass(frozen=True, slots=True)
class Document:
    title: str
    origin: str
    sections: Sequence[Section]
