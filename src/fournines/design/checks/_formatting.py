"""Compact lists of names for findings."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

_MAX_NAMES = 4
"""Longer lists are abbreviated."""


def listed(names: Iterable[str], most: int = _MAX_NAMES) -> str:
    """`a, b and c`. More than `most` names collapse into ranges (`cmp[1-100]`), then into `... and 7 more`."""
    words = list(dict.fromkeys(names))
    if len(words) > most:
        ranges = _ranges(words)
        if len(ranges) > most:
            shown = ranges[: most - 1]
            left = len(words) - sum(number for _, number in shown)
            return f"{', '.join(text for text, _ in shown)} and {left} more"
        words = [text for text, _ in ranges]
    return " and ".join([", ".join(words[:-1]), *words[-1:]] if len(words) > 1 else words)


def verb(names: Sequence[object], one: str, many: str) -> str:
    """The singular or plural form that agrees with `names`."""
    return one if len(names) == 1 else many


def _ranges(names: Sequence[str]) -> list[tuple[str, int]]:
    """Collapse three or more consecutively numbered names into a range. Returns (text, number of names) pairs."""
    runs: list[list[str]] = []
    for name in names:
        if runs and _next(runs[-1][-1]) == name:
            runs[-1].append(name)
        else:
            runs.append([name])
    found: list[tuple[str, int]] = []
    for run in runs:
        if len(run) < 3:
            found += [(name, 1) for name in run]
        else:
            stem, first = _split(run[0])
            found.append((f"{stem}[{first}-{_split(run[-1])[1]}]", len(run)))
    return found


def _split(name: str) -> tuple[str, str]:
    digits = re.search(r"[0-9]*$", name)
    number = digits.group() if digits else ""
    return name[: len(name) - len(number)], number


def _next(name: str) -> str | None:
    """The name with its trailing number incremented, keeping leading zeros; None if it has no such number."""
    stem, number = _split(name)
    return f"{stem}{int(number) + 1:0{len(number)}d}" if number else None
