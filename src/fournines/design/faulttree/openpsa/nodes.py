"""Parses XML into elements with source locations, and collects errors. The only module that uses the XML parser."""

from __future__ import annotations

import re
import stat
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple, NoReturn
from xml.parsers import expat

from fournines.errors import SpecError
from fournines.model.spec.problems import Mark, Problem, show, spec_error

ROOT = "opsa-mef"
MAX_BYTES = 64 << 20
MAX_ELEMENTS = 2_000_000
"""The largest published models have about 50,000."""
MAX_DEPTH = 128
"""The nesting limit, which lets the readers of formulas and expressions recurse safely."""
MAX_PROBLEMS = 1000
ENCODINGS = ("UTF-8", "UTF-16", "US-ASCII", "ASCII", "ISO-8859-1", "ISO-8859-15", "WINDOWS-1252", "CP1252")


class Location(NamedTuple):
    file: int
    """The index of the file among the model's files."""
    mark: Mark


class Node:
    """An XML element. Text is dropped, since only labels have any."""

    __slots__ = ("attributes", "children", "location", "tag")

    def __init__(self, tag: str, attributes: dict[str, str], location: Location) -> None:
        self.tag = tag
        self.attributes = attributes
        self.children: list[Node] = []
        self.location = location

    @property
    def content(self) -> list[Node]:
        """The child elements other than <label> and <attributes>."""
        return [child for child in self.children if child.tag not in ("label", "attributes")]


class ErrorList:
    """Collects the errors in a model's files, so that all are reported at once."""

    def __init__(self, paths: Sequence[Path]) -> None:
        self._paths = paths
        self._problems: list[list[Problem]] = [[] for _ in paths]
        self.count = 0
        """The number of errors, including duplicates and those beyond MAX_PROBLEMS."""
        self._listed = 0
        self._omitted = 0

    def add(self, location: Location, text: str, word: str = "", known: Sequence[str] = ()) -> None:
        """Record an error. For an unknown name `word`, the closest match in `known` is suggested."""
        if self._listed < MAX_PROBLEMS:
            self._listed += 1
            self._problems[location.file].append(Problem(location.mark, text, word, known))
        else:
            self._omitted += 1
        self.count += 1

    def count_duplicate(self) -> None:
        """Count another occurrence of an error that is already listed."""
        self.count += 1

    def format_location(self, location: Location, seen_from: Location) -> str:
        """Format `location` for a message at `seen_from`. The file name is omitted if it is the same."""
        at = f"{location.mark.line}:{location.mark.column}"
        return at if location.file == seen_from.file else f"{show(str(self._paths[location.file]))}:{at}"

    def raise_if_any(self, *, code: str) -> None:
        """Raise one SpecError that lists all errors, if there are any."""
        if not self.count:
            return
        texts = [str(spec_error(path, found)) for path, found in zip(self._paths, self._problems, strict=True) if found]
        if self._omitted:
            texts.append(f"and {self._omitted} more")
        raise SpecError("\n".join(texts), code=code)


class _ParseError(Exception):
    """Aborts the parser. `parse` adds it to the error list."""

    def __init__(self, text: str, mark: Mark = Mark(1, 1)) -> None:  # noqa: B008 - immutable
        super().__init__(text)
        self.text = text
        self.mark = mark


def parse(path: Path, file: int, errors: ErrorList) -> Node | None:
    """The root element of a file, or None after reporting why the file cannot be parsed."""
    try:
        return _Parser(file, errors).parse(_read(path))
    except _ParseError as error:
        errors.add(Location(file, error.mark), error.text)
        return None


def _read(path: Path) -> bytes:
    try:
        if not stat.S_ISREG(path.stat().st_mode):
            raise _ParseError("not a regular file")
        with path.open("rb") as stream:
            data = stream.read(MAX_BYTES + 1)
    except FileNotFoundError:
        raise _ParseError("no such file") from None
    except (OSError, ValueError) as error:
        raise _ParseError(f"cannot be read: {(isinstance(error, OSError) and error.strerror) or error}") from None
    if len(data) > MAX_BYTES:
        raise _ParseError(f"larger than {MAX_BYTES >> 20} MiB")
    return data


class _Parser:
    """Rejects entity declarations (billion laughs) and external DTDs (XXE)."""

    def __init__(self, file: int, errors: ErrorList) -> None:
        self._file = file
        self._errors = errors
        self._open: list[Node] = []
        self._root: Node | None = None
        self._count = 0
        self._expat = expat.ParserCreate()
        self._expat.buffer_text = True
        self._expat.StartDoctypeDeclHandler = self._doctype
        self._expat.StartElementHandler = self._start
        self._expat.EndElementHandler = self._end
        self._expat.CharacterDataHandler = self._text

    def parse(self, data: bytes) -> Node | None:
        # Expat would look up other encodings among Python's codecs, some of which are unsafe for untrusted input.
        if found := re.match(rb"""[^>]{,99}encoding\s*=\s*["']([^"']{,99})""", data[:200]):
            name = found[1].decode("ascii", "backslashreplace")
            if name.upper() not in ENCODINGS:
                raise _ParseError(f"unsupported encoding {show(name)}: use UTF-8")
        try:
            self._expat.Parse(data, True)
        except expat.ExpatError as error:
            inside = f" (inside {self._describe(self._open[-1])})" if self._open else ""
            raise _ParseError(
                f"invalid XML: {expat.ErrorString(error.code)}{inside}", _mark(error.lineno, error.offset)
            ) from None
        except (ValueError, LookupError) as error:
            raise _ParseError(f"invalid XML encoding: {show(str(error))}", self._here()) from None
        return self._root

    def _here(self) -> Mark:
        return _mark(self._expat.CurrentLineNumber, self._expat.CurrentColumnNumber)

    def _abort(self, text: str) -> NoReturn:
        raise _ParseError(text, self._here())

    def _describe(self, node: Node) -> str:
        return f"<{node.tag}> at line {node.location.mark.line}"

    def _doctype(self, name: str, system: str | None, public: str | None, has_subset: bool) -> None:
        # A bare <!DOCTYPE opsa-mef>, as in the standard's own examples, is harmless.
        if has_subset or system or public:
            self._abort("DTDs and entities are not supported: remove <!DOCTYPE ...>")

    def _start(self, tag: str, attributes: dict[str, str]) -> None:
        self._count += 1
        if self._count > MAX_ELEMENTS:
            self._abort(f"more than {MAX_ELEMENTS:,} elements")
        if len(self._open) >= MAX_DEPTH:
            self._abort(f"elements are nested more than {MAX_DEPTH} deep")
        node = Node(tag, attributes, Location(self._file, self._here()))
        if self._open:
            self._open[-1].children.append(node)
        elif tag == ROOT:
            self._root = node
        else:
            self._abort(f"the root element is {show(tag)}, not {ROOT}")
        self._open.append(node)

    def _end(self, tag: str) -> None:
        self._open.pop()

    def _text(self, text: str) -> None:
        if not text.isspace() and self._open[-1].tag != "label":
            location = Location(self._file, self._here())
            self._errors.add(location, f"unexpected text in {self._describe(self._open[-1])}: {show(text.strip())}")


def _mark(line: int, column: int) -> Mark:
    """The parser counts columns from 0."""
    return Mark(line, column + 1)
