"""Runs commands, for `nines` and for on-host programs. Each function raises subprocess.TimeoutExpired."""

import subprocess
import sys
from typing import Any


def capture(*argv: str, stdin: str = "", **options: Any) -> "subprocess.CompletedProcess[str]":
    """`options` are those of `subprocess.run`."""
    return subprocess.run(argv, input=stdin, capture_output=True, text=True, check=False, **options)


def output_of(*argv: str, good: "tuple[int, ...]" = (0,), **options: Any) -> str:
    """Exits with the command's error unless its status is `good`."""
    if (done := capture(*argv, **options)).returncode not in good:
        sys.exit(f"{' '.join(argv)[:120]}: {(done.stderr or done.stdout).strip()[-600:] or f'exit {done.returncode}'}")
    return done.stdout
