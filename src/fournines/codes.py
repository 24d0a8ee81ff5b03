"""The catalogue of error and status codes, for `nines explain`.

A code is part of the interface: it is never renamed and never reused, while the message may change. Each package
documents the codes that it raises in a `codes.toml`, one table for each:

    [HOST-UNREACHABLE]
    title = "what happened, in a few words"
    why = "what it means, and the usual causes"
    fix = "what to do"

The findings of `nines check` have their own catalogue, in `fournines.design.checks`.
"""

from __future__ import annotations

import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Explanation:
    code: str
    title: str
    why: str
    fix: str


@cache
def catalogue() -> Mapping[str, Explanation]:
    """Every code, sorted. Raises TypeError when two files define the same one."""
    found: dict[str, Explanation] = {}
    for path in Path(__file__).parent.rglob("codes.toml"):
        for code, texts in tomllib.loads(path.read_text(encoding="utf-8")).items():
            if code in found:
                raise TypeError(f"{path} defines {code} a second time")
            found[code] = Explanation(code, **{key: " ".join(text.split()) for key, text in texts.items()})
    return dict(sorted(found.items()))
