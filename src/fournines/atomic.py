"""Atomic file replacement, for `nines` and for on-host programs."""

import os
from pathlib import Path


def write_atomic(path: "str | Path", content: "str | bytes", mode: int = 0o666, temporary: "str | Path" = "") -> None:
    """`mode` applies from the file's creation. Concurrent writers each need their own `temporary`."""
    temporary = temporary or f"{path}.new"
    with open(os.open(temporary, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, mode), "wb") as file:
        file.write(content.encode() if isinstance(content, str) else content)
        file.flush()
        os.fsync(file.fileno())
    os.replace(temporary, path)
