"""The one way in which a verb asks before it destroys data or interrupts customers."""

from __future__ import annotations

import sys
from contextlib import suppress

import typer

from fournines.errors import NinesError


def confirm(question: str, *, yes: bool, code: str) -> None:
    """Return only after `--yes`, or a yes on a terminal. Raises NinesError with `code`.

    Piped input is never read as an answer: it may be the rest of a script.
    """
    if yes:
        return
    # sys.stdin is None if it is closed.
    if not (sys.stdin and sys.stdin.isatty()):
        message = "not confirmed, and there is no terminal to ask on: nothing was changed"
        raise NinesError(message, "run it on a terminal, or add --yes", code=code)
    with suppress(typer.Abort):
        if typer.confirm(question, err=True):
            return
    raise NinesError("not confirmed: nothing was changed", "answer y, or add --yes", code=code)
