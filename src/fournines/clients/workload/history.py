"""`operations.jsonl`: one line when an operation starts, and one when it ends. The last line of a number counts."""

from __future__ import annotations

import threading
import time
from pathlib import Path
from typing import Literal

from pydantic import BaseModel, ConfigDict

FILE = "operations.jsonl"
Result = Literal["running", "ok", "failed", "unknown", "stuck", "lost"]
"""failed: it was rejected, or ended in another state. unknown: a creation had no response. stuck: it never ended.
lost: the resource vanished, although nobody had deleted it."""


class Entry(BaseModel):
    model_config = ConfigDict(frozen=True, allow_inf_nan=False)

    number: int
    member: str
    operation: str
    resource: str = ""
    start: float
    """CLOCK_MONOTONIC, as in faults.jsonl."""
    end: float | None = None
    result: Result = "running"
    detail: str = ""

    def __str__(self) -> str:
        return f"{self.operation} {self.resource}: {self.detail or self.result}"

    def relative_to(self, zero: float) -> Entry:
        return self.model_copy(update={"start": self.start - zero, "end": self.end and self.end - zero})


class History:
    """Thread-safe."""

    def __init__(self, folder: Path) -> None:
        self._path, self._lock = folder / FILE, threading.RLock()
        self._entries: dict[int, Entry] = {}

    def entries(self, *results: Result) -> list[Entry]:
        with self._lock:
            return [each for each in self._entries.values() if not results or each.result in results]

    def begin(self, member: str, operation: str) -> Entry:
        with self._lock:
            number = len(self._entries) + 1
            return self._write(Entry(number=number, member=member, operation=operation, start=time.monotonic()))

    def end(self, entry: Entry, resource: str, result: Result, detail: str) -> None:
        changes = {"end": time.monotonic(), "resource": resource, "result": result, "detail": detail}
        self._write(entry.model_copy(update=changes))

    def _write(self, entry: Entry) -> Entry:
        with self._lock, self._path.open("a", encoding="utf-8") as file:
            file.write(entry.model_dump_json() + "\n")
            self._entries[entry.number] = entry
        return entry
