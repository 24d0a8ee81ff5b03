"""The repositories of a store, and the documents in its first one."""

import contextlib
import threading
import time
from collections.abc import Iterable
from typing import Any

from fournines.services.offsite.onhost.offsite_points import Points
from fournines.services.offsite.onhost.offsite_repository import Repository
from fournines.services.offsite.onhost.offsite_restic import OffsiteError, Restic

FORMAT = 2


def manifest_name(point: str) -> str:
    return f"manifest.{point.removesuffix('.tar.age')}.json"


class Store:
    def __init__(self, settings: "dict[str, Any]") -> None:
        self._settings = settings
        self.points = Points(settings)
        self._mutex = threading.Lock()
        self._loaded: dict[int, Repository] = {}

    def repository(self, number: int = 0) -> Repository:
        """As of its first use. Raises OffsiteError."""
        with self._mutex:
            if number not in self._loaded:
                self._loaded[number] = Repository(self._settings, number).load()
            return self._loaded[number]

    def create(self, numbers: "Iterable[int]") -> None:
        """Those repositories, and all with lower numbers."""
        for number in range(max(numbers, default=0) + 1):
            if not self.points.has_repository(number):
                Restic(self._settings, number).run("init")

    def manifest(self, point: str) -> "dict[str, Any]":
        """Raises OffsiteError."""
        found = self.repository().read_json(manifest_name(point))
        if found["format"] > FORMAT:
            raise OffsiteError(f"{point} has format {found['format']}, and this version of nines reads up to {FORMAT}")
        return found

    def newest(self, kind: str) -> str:
        """The name of the current document of that kind; empty if there is none."""
        return max((name for name in self.repository().pieces if name.startswith(f"{kind}.")), default="")

    def document(self, kind: str) -> "dict[str, Any]":
        """Empty if it is absent or damaged, which only costs work."""
        with contextlib.suppress(OffsiteError):
            return self.repository().read_json(self.newest(kind))
        return {}

    def save(self, kind: str, value: "dict[str, Any]") -> None:
        self.repository().add_json(f"{kind}.{time.time_ns()}.json", value)

    def transferred(self) -> "tuple[int, int]":
        """The bytes that this process has read and sent."""
        used = self._loaded.values()
        return sum(each.bytes_read for each in used), sum(each.bytes_sent for each in used)
