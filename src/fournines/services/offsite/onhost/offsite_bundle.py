"""Collects small pieces in memory, so that one start of restic stores them all."""

import contextlib
import io
import os
import shutil
import tempfile
from collections.abc import Callable, Generator, Sequence
from pathlib import Path
from typing import IO, Any

from fournines.services.offsite.onhost.offsite_repository import Repository, bundled_name

PIECE_BYTES = 32 << 20
"""A larger piece is streamed on its own."""
BUNDLE_BYTES = 128 << 20
_SPOOL = Path("/dev/shm")  # noqa: S108 - customers' data must not reach a system disk
_PREFIX = "fournines-offsite-"


class _TooLargeError(Exception):
    pass


class _Limited(io.BytesIO):
    def write(self, data: Any, /) -> int:
        if self.tell() + len(data) > PIECE_BYTES:
            raise _TooLargeError
        return super().write(data)


class Bundle:
    """A piece is stored once the repository lists it. A failed `flush` loses all pieces since the previous one."""

    def __init__(self, repository: Repository, folder: Path) -> None:
        self.repository = repository
        self._folder = folder
        self._files: list[str] = []
        self._bytes = 0

    def add(self, name: str, write: "Callable[[IO[bytes]], object]", command: "Sequence[str]") -> None:
        """`command` prints what `write` writes."""
        data = _Limited()
        try:
            write(data)
        except _TooLargeError:
            self.repository.add(name, command)
        else:
            self.add_bytes(name, data.getvalue())

    def add_bytes(self, name: str, data: bytes) -> None:
        file = bundled_name(len(self._files), name, len(data))
        (self._folder / file).write_bytes(data)
        self._files.append(file)
        self._bytes += len(data)
        if self._bytes >= BUNDLE_BYTES:
            self.flush()

    def flush(self) -> None:
        try:
            if self._files:
                self.repository.add_bundle(str(self._folder), self._files)
        finally:
            for file in self._files:
                (self._folder / file).unlink()
            self._files = []
            self._bytes = 0


@contextlib.contextmanager
def bundling(repository: Repository) -> "Generator[Bundle]":
    for left in _SPOOL.glob(f"{_PREFIX}*"):
        if not Path("/proc", left.name.split("-")[2]).exists():
            shutil.rmtree(left, ignore_errors=True)
    with tempfile.TemporaryDirectory(dir=_SPOOL, prefix=f"{_PREFIX}{os.getpid()}-") as folder:
        yield Bundle(repository, Path(folder))
