"""Turns bytes into YAML tokens with positions. This is the only module of the spec that uses the YAML library."""

# The library's scanner has no type annotations.
# pyright: reportUnknownMemberType=false, reportUnknownVariableType=false, reportUnknownArgumentType=false

from __future__ import annotations

import re
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Literal, NamedTuple, NoReturn

from ruamel.yaml import YAML
from ruamel.yaml.error import MarkedYAMLError
from ruamel.yaml.reader import ReaderError
from ruamel.yaml.scanner import Scanner

from fournines.model.spec.problems import Mark, Problem, Problems, show
from fournines.model.spec.quoted import Quoted

MAX_BYTES = 1 << 20


class Token(NamedTuple):
    kind: Literal["document", "scalar", "alias", "sequence", "mapping", "end"]
    """`end` closes a sequence or mapping."""
    mark: Mark
    text: str | None = None
    """A scalar's text; None when it is empty, `~` or `null` without quotes."""
    anchor: str = ""
    """A node's own anchor, or the anchor that an alias refers to."""
    tag: str = ""


_BLANKS = re.compile(r"[ \t]*")
_LINE_END = "\0\r\n\x85\u2028\u2029"


class _Scanner(Scanner):
    """Accepts a tab as white space wherever it is not indentation, as YAML does. The library rejects most tabs."""

    def scan_to_next_token(self) -> None:
        super().scan_to_next_token()
        while self.reader.peek() == "\t":
            length = len(self._blanks())
            if self._begins_line() and self.reader.peek(length) not in "#" + _LINE_END:
                return
            self.reader.forward(length)
            super().scan_to_next_token()

    def scan_plain_spaces(self, indent: Any, start_mark: Any) -> Any:
        if "\t" in (blanks := self._blanks()):
            self.reader.forward(len(blanks))
            if self.reader.peek() not in _LINE_END:
                return [blanks]
        return super().scan_plain_spaces(indent, start_mark)

    def _blanks(self) -> str:
        found = _BLANKS.match(self.reader.buffer, self.reader.pointer)
        return found[0] if found else ""

    def _begins_line(self) -> bool:
        before: int = self.reader.pointer - 1
        while before >= 0 and self.reader.buffer[before] == " ":
            before -= 1
        return before < 0 or self.reader.buffer[before] in _LINE_END


def read(path: Path) -> bytes:
    """The bytes of a cloud file. Raises Problems unless it is a readable regular file of at most MAX_BYTES."""
    try:
        if not stat.S_ISREG(path.stat().st_mode):
            _stop(Mark(1, 1), "not a regular file", code="FILE-UNREADABLE")
        with path.open("rb") as file:
            data = file.read(MAX_BYTES + 1)
    except FileNotFoundError:
        _stop(Mark(1, 1), "no such file", code="FILE-NOT-FOUND")
    except (OSError, ValueError) as error:
        reason = (isinstance(error, OSError) and error.strerror) or error
        _stop(Mark(1, 1), f"cannot be read: {reason}", code="FILE-UNREADABLE")
    if len(data) > MAX_BYTES:
        _stop(Mark(1, 1), f"larger than {MAX_BYTES >> 20} MiB", code="FILE-TOO-LARGE")
    return data


def tokens(data: bytes) -> Iterator[Token]:
    """The tokens of a YAML text. Raises Problems at the first invalid UTF-8 or YAML."""
    text = decode(data)
    yaml: Any = YAML(typ="safe", pure=True)
    yaml.Scanner = _Scanner
    mark = Mark(1, 1)
    try:
        for event in yaml.parse(text):
            mark = _mark(event)
            if token := _token(event, mark):
                yield token
    except MarkedYAMLError as error:
        _stop(*_syntax(error, text), code="FILE-SYNTAX")
    except ReaderError as error:
        _stop(Mark(1, 1), f"invalid YAML: {show(str(error))}", code="FILE-SYNTAX")
    except (ValueError, ArithmeticError, LookupError, TypeError, AttributeError, AssertionError) as error:
        # Crashes in the library, such as chr() of an out-of-range \U escape, carry no position.
        _stop(mark, f"invalid YAML after this point: {type(error).__name__}: {show(str(error))}", code="FILE-SYNTAX")


def _stop(mark: Mark, text: str, *, code: str) -> NoReturn:
    raise Problems([Problem(mark, text, code=code)]) from None


def decode(data: bytes) -> str:
    """The text of a file. Raises Problems for invalid UTF-8 and control characters."""
    try:
        text = data.decode("utf-8")
    except UnicodeDecodeError as error:
        if data.startswith((b"\xff\xfe", b"\xfe\xff")):
            _stop(Mark(1, 1), "the file is UTF-16; save it as UTF-8", code="FILE-ENCODING")
        mark = _end(data[: error.start].decode("utf-8"))
        _stop(mark, f"invalid UTF-8: byte 0x{data[error.start]:02x}", code="FILE-ENCODING")
    text = text.removeprefix("\ufeff")
    # Characters that YAML forbids. Checked here because the library reports no line for them.
    if found := re.search("[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufefe\uff00-\ufffd\U00010000-\U0010ffff]", text):
        _stop(_end(text[: found.start()]), f"control character U+{ord(found[0]):04X}", code="FILE-ENCODING")
    return text


def _end(text: str) -> Mark:
    """The position just after `text`."""
    start = max(text.rfind("\n"), text.rfind("\r")) + 1
    lines = text.count("\n") + text.count("\r") - text.count("\r\n")
    return Mark(lines + 1, len(text) - start + 1)


def _mark(event: Any) -> Mark:
    return Mark(event.start_mark.line + 1, event.start_mark.column + 1)


def _token(event: Any, mark: Mark) -> Token | None:
    """The token for one of the library's events, whose attributes are untyped."""
    match type(event).__name__:
        case "DocumentStartEvent":
            return Token("document", mark)
        case "SequenceEndEvent" | "MappingEndEvent":
            return Token("end", mark)
        case "AliasEvent":
            return Token("alias", mark, anchor=event.anchor)
        case "SequenceStartEvent":
            return Token("sequence", mark, None, event.anchor or "", str(event.tag or ""))
        case "MappingStartEvent":
            return Token("mapping", mark, None, event.anchor or "", str(event.tag or ""))
        case "ScalarEvent":
            null = event.style is None and event.value in ("", "~", "null", "Null", "NULL")
            text = Quoted(event.value) if event.style else event.value
            return Token("scalar", mark, None if null else text, event.anchor or "", str(event.tag or ""))
        case _:
            return None


def _syntax(error: Any, text: str) -> tuple[Mark, str]:
    """The position and cause of one of the library's syntax errors, whose attributes are untyped."""
    problem = " ".join(str(error.problem or error.context or "syntax error").split())
    opened = error.context_mark
    # For a key without a colon, the library reports the following line.
    found = opened if opened and problem == "could not find expected ':'" else error.problem_mark or opened
    mark = Mark(found.line + 1, found.column + 1) if found else Mark(1, 1)
    line = text.splitlines()[mark.line - 1] if mark.line <= len(text.splitlines()) else ""
    if re.match(r" *\t", line):
        return mark, "invalid YAML: a tab; indent with spaces"
    if "'\\t'" in problem:
        return mark, "invalid YAML: a tab; use a space here"
    if "\xa0" in line:
        return mark, "invalid YAML: a no-break space (U+00A0); use a normal space"
    if problem.endswith("but got '['") and re.search(r"\{.*[^\s\"',{}]\[[0-9]+-[0-9]+\]", line):
        return mark, 'invalid YAML: inside { } a value with a range needs quotes: "10.0.0.[1-3]"'
    if (bracket := re.match(r"expected ',' or '([]}])'", problem)) and opened:
        pair = {"]": "the ] that closes the [", "}": "the } that closes the {"}[bracket[1]]
        return mark, f"invalid YAML: missing a comma, a quote, or {pair} in line {opened.line + 1}"
    cause = next((hint for prefix, hint in _HINTS.items() if problem.startswith(prefix)), problem)
    return mark, f"invalid YAML: {cause}"


_HINTS = {
    "could not find expected ':'": "expected `key: value` or `- value`, with a space after the : or -",
    "mapping values are not allowed here": "an extra colon, or no space after a colon, here or in the line above",
    "expected <block end>, but found '<block mapping start>'": "inconsistent indentation",
    "expected <block end>, but found '-'": "a list item among `key: value` lines",
}
"""Prefix of the library's message -> a clearer one."""
