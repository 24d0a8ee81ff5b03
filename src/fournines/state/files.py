"""Writes files that only their owner may read."""

from __future__ import annotations

import os
from pathlib import Path

from fournines.atomic import write_atomic


def write_private(path: Path, content: str | bytes) -> None:
    """Write a file atomically, with mode 0600 from the moment it is created."""
    write_atomic(path, content, 0o600, path.with_name(f".{path.name}.{os.getpid()}"))
