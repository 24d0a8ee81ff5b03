"""Runs a probe program on a host: its source and one JSON request go to standard input, and nothing stays behind."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from fournines.programs import STDIN_LOADER, framed

# -sP: import from Debian's packages only, not from the user's site or the working directory.
COMMAND = ("python3", "-sP", "-c", STDIN_LOADER)


def stdin_for(program: str, request: Mapping[str, Any]) -> str:
    """Standard input for `COMMAND`: the program `onhost/PROGRAM.py`, then its request."""
    return f"{framed(f'{program}.py').decode()}{json.dumps(request)}\n"
