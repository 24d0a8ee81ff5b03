"""The result of running a command line in a test."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass

_FOOTER = re.compile(r"^code: (.+) \(see nines explain \S+\)$", re.MULTILINE)


@dataclass(frozen=True)
class CliResult:
    code: int
    """The exit code."""
    out: str
    err: str

    @property
    def codes(self) -> list[str]:
        """The error codes in the `code:` footer on standard error."""
        return [code for listed in _FOOTER.findall(self.err) for code in listed.split(", ")]


Nines = Callable[..., CliResult]
"""The `nines` fixture: `nines("check", "lab")` runs that command line in this process."""
