"""The history on disk: one text file for each UTC day, one record for each span.

    2026-03-01T09:00:00Z 3600 up token CRC32

Records are appended, and later compacted. Each has its own checksum and covers at most an hour, and reading does not
rely on line breaks, so damage loses only the records that it touches. All functions but `path` raise OSError.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import zlib
from collections.abc import Generator
from datetime import UTC, datetime
from pathlib import Path

from fournines.ops.watch.history.timeline import DAY_S, HOUR_S, Day, Span, Timeline, merge
from fournines.state import write_private

_RECORD = re.compile(rb"((\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ) (\d{1,4}) (up|down) ([\w-]{1,64})) ([0-9a-f]{8})")


def path(folder: Path, midnight: int) -> Path:
    return folder / f"{datetime.fromtimestamp(midnight, UTC):%Y-%m-%d}.log"


def read(folder: Path, midnight: int) -> tuple[Day, list[bytes]]:
    """The day's timelines, and the damaged parts of its file."""
    try:
        content = path(folder, midnight).read_bytes()
    except (FileNotFoundError, NotADirectoryError):
        return {}, []
    day: Day = {}

    def consume(record: re.Match[bytes]) -> bytes:
        with contextlib.suppress(ValueError):
            start = int(datetime.fromisoformat(record[2].decode()).timestamp())
            span = Span(start, start + int(record[3]), record[4] == b"up")
            if zlib.crc32(record[1]) == int(record[6], 16) and midnight <= start and span.end <= midnight + DAY_S:
                merge(day, {record[5].decode(): Timeline.of(span)})
                return b"\n"
        return record[0]

    damaged = [line for line in _RECORD.sub(consume, content).splitlines() if line.strip()]
    return day, damaged


def append(folder: Path, midnight: int, day: Day) -> None:
    """Downtime is synced to the disk at once, since its loss would raise the remaining budget."""
    flags = os.O_RDWR | os.O_CREAT | os.O_APPEND
    with _locked(folder), open(os.open(path(folder, midnight), flags, 0o600), "ab") as file:
        torn = file.tell() and os.pread(file.fileno(), 1, file.tell() - 1) != b"\n"
        file.write((b"\n" if torn else b"") + _records(midnight, day))
        if any(timeline.down for timeline in day.values()):
            file.flush()
            os.fsync(file.fileno())


def compact(folder: Path, midnight: int) -> None:
    """Join adjacent records, atomically. Damaged parts move to the top, so that the loss stays visible."""
    with _locked(folder):
        for unfinished in folder.glob(".*.log.[0-9]*"):
            unfinished.unlink()
        day, damaged = read(folder, midnight)
        if day:
            write_private(path(folder, midnight), b"\n".join([*damaged, _records(midnight, day)]))


def _records(midnight: int, day: Day) -> bytes:
    spans = ((part, probe) for probe in day for span in day[probe].spans(midnight) for part in span.split(HOUR_S))
    return b"".join(_record(span, probe) for span, probe in sorted(spans))


def _record(span: Span, probe: str) -> bytes:
    start = datetime.fromtimestamp(span.start, UTC)
    text = f"{start:%Y-%m-%dT%H:%M:%SZ} {span.end - span.start} {'up' if span.up else 'down'} {probe}".encode()
    return b"%s %08x\n" % (text, zlib.crc32(text))


@contextlib.contextmanager
def _locked(folder: Path) -> Generator[None]:
    """Exclude other watches of this cloud for one write."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with open(folder / "lock", "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
