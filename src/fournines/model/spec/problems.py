"""Problems in a cloud file: their position, code and suggested correction, and the SpecError that reports them."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from fournines.errors import SpecError


class Mark(NamedTuple):
    """A position in the file. Line and column count from 1."""

    line: int
    column: int


@dataclass(frozen=True, slots=True)
class Problem:
    mark: Mark
    text: str
    word: str = ""
    """An unknown name; the closest match in `known` is suggested."""
    known: Sequence[str] = ()
    code: str = SpecError.default_code
    only_typos: bool = False
    """`known` are upstream's names, of which many look alike: see `suggest_typo`."""


class Problems(Exception):  # noqa: N818 - the loader turns it into the SpecError that users see
    """Problems that stop the parsing."""

    def __init__(self, problems: Sequence[Problem]) -> None:
        super().__init__(problems)
        self.problems = problems


def show(text: str) -> str:
    """User input made safe for a message: one line, quoted, printable, at most about 60 characters."""
    return repr(text if len(text) <= 60 else text[:57] + "...")


def suggest(word: str, known: Sequence[str]) -> str:
    """A message suffix for an unknown word: the closest known word, else the first twelve."""
    if not known:
        return ""
    if len(word) <= 60:
        lower = {name.lower(): name for name in reversed(known)}
        if near := difflib.get_close_matches(word.lower(), lower, n=1, cutoff=0.5):
            return f"; did you mean {lower[near[0]]}?"
    few = ", ".join(known[:12])
    return f"; choose from {few}" + (", ..." if len(known) > 12 else "")


def suggest_typo(word: str, known: Sequence[str]) -> str:
    """Like `suggest`, but sharing some words is not enough: the words that differ must be alike too."""
    lower = {name.lower(): name for name in reversed(known)}
    given = re.split(r"[\W_]+", word.lower())
    for name in difflib.get_close_matches(word.lower()[:200], lower, n=5, cutoff=0.7):
        parts = re.split(r"[\W_]+", name)
        extra = "".join(part for part in given if part not in parts)
        lacking = "".join(part for part in parts if part not in given)
        if not (extra and lacking) or difflib.SequenceMatcher(None, extra, lacking).ratio() >= 0.65:
            return f"; did you mean {lower[name]}?"
    return f"; choose from {', '.join(known)}" if 0 < len(known) <= 12 else ""


MAX_SUGGESTIONS = 200
MAX_TEXT = 400


def spec_error(path: Path, problems: Iterable[Problem]) -> SpecError:
    """One SpecError with a line, and one of its `failures`, for each problem, in file order.

    Its own code is the first problem's. Problems at one position that differ only in their digits are one mistake
    multiplied by a range, and share a line.
    """
    name = str(path).encode("utf-8", "backslashreplace").decode()
    name = name if name.isprintable() else repr(name)
    first: dict[tuple[Mark, str], Problem] = {}
    count: dict[tuple[Mark, str], int] = {}
    for problem in sorted(problems, key=lambda problem: problem.mark):
        same = problem.mark, re.sub(r"[0-9]+", "0", problem.text)
        first.setdefault(same, problem)
        count[same] = count.get(same, 0) + 1
    failures: list[SpecError] = []
    for same, problem in first.items():
        # Fuzzy matching is slow, so only the first lines get a suggestion.
        hint = suggest_typo if problem.only_typos else suggest
        text = problem.text + (hint(problem.word, problem.known) if len(failures) < MAX_SUGGESTIONS else "")
        more = f" (and {count[same] - 1} more like it)" if count[same] > 1 else ""
        text = "".join(char if char.isprintable() else repr(char)[1:-1] for char in text[:MAX_TEXT])
        failures.append(SpecError(f"{name}:{problem.mark.line}:{problem.mark.column}: {text}{more}", code=problem.code))
    error = SpecError("\n".join(failure.message for failure in failures), code=failures[0].code if failures else "")
    error.failures = tuple(failures)
    return error
