"""Caches step results across clouds, one file each: state_root()/kept/NAME-DIGEST.

The digest covers the inputs that the host reports, so another package version gets another file. Any file may be
deleted at any time.
"""

from __future__ import annotations

import hashlib
from dataclasses import replace
from pathlib import Path

from fournines.errors import HostError
from fournines.hosts import Host, run
from fournines.model.steps import CachedResult, Command
from fournines.state import state_root, write_private


class StepCache:
    """The cached result of one step on one host."""

    def __init__(self, keep: CachedResult, host: Host) -> None:
        self._keep = keep
        self._host = host
        self._found: Path | None = None

    def load_command(self) -> Command | None:
        """The command that loads the cached result on the host; None if nothing is cached."""
        path = self._path()
        if not path.exists():
            return None
        return replace(self._keep.load, stdin=path.read_text(encoding="ascii"))

    def save(self) -> None:
        """Cache the step's result. Raises HostError."""
        result = self._run(self._keep.save)
        if result.strip():
            path = self._path()
            path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            write_private(path, result)

    def _path(self) -> Path:
        if self._found is None:
            key = hashlib.sha256(self._run(self._keep.key).encode()).hexdigest()[:16]
            self._found = state_root() / "kept" / f"{self._keep.name}-{key}"
        return self._found

    def _run(self, command: Command) -> str:
        try:
            return run(self._host, command.argv, stdin=command.stdin, timeout=command.timeout)
        except HostError as error:
            message = f"{self._keep.name}: {error.message}"
            raise HostError(self._host.name, message, error.remedy, code=error.code) from error
