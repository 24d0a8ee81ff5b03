"""The recovery points of a store. Each is named after its archive of the databases, and exists once it has a marker."""

import contextlib
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Collection
from itertools import count, takewhile
from pathlib import Path
from typing import Any

from fournines.services.backup.onhost.backup_retention import archives, expired
from fournines.services.backup.onhost.backup_space import HOME
from fournines.services.backup.onhost.backup_stores import Bucket
from fournines.services.offsite.onhost.offsite_restic import folder_name

RESTORING = "/var/lib/fournines/offsite-restoring"
"""Exists on the controllers during the restore of a whole cloud, and names its phase."""
POINTS = "points/"
COMPLETE = "complete"
INCOMPLETE = "incomplete"
_HELD = "held-"
_REPORT = "report"
_LAST_REPORT = HOME / "offsite-report.json"
_PREPARED = HOME / "offsite-prepared"


def folder_of(cloud: str) -> str:
    return f"offsite/{cloud}/"


def marked(cloud: str, sizes: "dict[str, int]") -> "list[dict[str, Any]]":
    """The recovery points in a listing of POINTS, oldest first: name, time, complete, held."""
    held = {name.partition(f".{_HELD}")[0] for name in sizes if f".{_HELD}" in name}
    return [
        {"name": name, "time": each["time"], "complete": f"{name}.{COMPLETE}" in sizes, "held": name in held}
        for each in archives(cloud, sizes)
        if {f"{(name := each['name'])}.{COMPLETE}", f"{name}.{INCOMPLETE}"} & sizes.keys()
    ]


def obsolete(points: "Collection[dict[str, Any]]", keep: int, now: float) -> "list[str]":
    """As for the databases' archives. The held ones stay, and so does the newest that is complete or `whole`."""
    flagged = [each | {"flags": [] if each["complete"] or each.get("whole") else [INCOMPLETE]} for each in points]
    latest = max((each["time"] for each in points if each["time"] <= now), default=None)
    held = {each["name"] for each in points if each["held"]}
    return [name for name in expired(flagged, latest, keep) if name not in held] if latest else []


class Points:
    """Its methods exit if the store fails."""

    def __init__(self, settings: "dict[str, Any]") -> None:
        self._cloud = settings["cloud"]
        self._keep = settings["keep"]
        self._root = settings["s3"]
        listing = str(HOME / "offsite-bucket.json")
        self.s3 = self._root | {"prefix": self._root["prefix"] + POINTS, "listing": listing}
        self._store = Bucket({"s3": self.s3})

    def all(self) -> "list[dict[str, Any]]":
        return marked(self._cloud, self._store.sizes())

    def require_reachable(self) -> None:
        self.has_repository(0)

    def archive_since(self, began: float) -> "dict[str, Any] | None":
        return next((each for each in archives(self._cloud, self._store.sizes()) if each["time"] >= int(began)), None)

    def has_repository(self, number: int) -> bool:
        restic = self._root | {"prefix": f"{self._root['prefix']}{folder_name(number)}/", "listing": ""}
        return "config" in Bucket({"s3": restic}).sizes()

    def repositories(self) -> "list[int]":
        """They are numbered without gaps, and never deleted."""
        return [*takewhile(self.has_repository, count())]

    def mark(self, name: str, complete: bool) -> None:
        self._store.touch(f"{name}.{COMPLETE if complete else INCOMPLETE}")

    def hold(self, name: str, scope: str) -> None:
        """The point does not expire. `scope`: of the restore that needs it."""
        self._store.touch(f"{name}.{_HELD}{scope}")
        self._store.sizes()

    def release(self, name: str, scope: str = "") -> None:
        """By default for all scopes."""
        for each in self._store.sizes():
            if each.startswith(f"{name}.{_HELD}{scope}"):
                self._store.delete(each)
        self._store.sizes()

    def write_report(self, name: str, report: "dict[str, Any]") -> None:
        with tempfile.TemporaryFile() as file:
            file.write(json.dumps(report).encode())
            file.flush()
            self._store.put(f"{name}.{_REPORT}", file)
        self.last_report()

    def last_report(self) -> "dict[str, Any]":
        """That of the newest point; empty if it has none. `facts` has it from then on."""
        sizes = self._store.sizes()
        found: dict[str, Any] = {}
        for each in marked(self._cloud, sizes)[-1:]:
            if (name := f"{each['name']}.{_REPORT}") in sizes:
                found = json.loads(b"".join(self._store.read(name))) | {"name": each["name"]}
        new = _LAST_REPORT.with_suffix(f".{os.getpid()}")
        new.write_text(json.dumps(found))
        new.replace(_LAST_REPORT)
        return found

    def staying(self, whole: "Collection[str]") -> "list[str]":
        """The names of the points that have not expired. `whole`: those that lack only what no backup can read."""
        points: list[dict[str, Any]] = [each | {"whole": each["name"] in whole} for each in self.all()]
        return sorted({each["name"] for each in points} - {*obsolete(points, self._keep, time.time())})

    def expire(self, kept: "Collection[str]") -> None:
        """Deletes the other points, and the archives of runs that never ended."""
        sizes = self._store.sizes()
        gone = tuple(each["name"] for each in archives(self._cloud, sizes) if each["name"] not in kept)
        # Markers before their archives.
        for name in sorted((each for each in sizes if each.startswith(gone)), reverse=True):
            self._store.delete(name)
        self._store.sizes()

    def note_prepared(self) -> None:
        _PREPARED.write_text(self._store.place(""))

    def prepared(self, url: str) -> bool:
        return _PREPARED.exists() and _PREPARED.read_text() == f"{url}/{folder_of(self._cloud)}{POINTS}"

    def facts(self) -> "dict[str, object]":
        points = marked(self._cloud, self._store.known_sizes())
        show = ("systemctl", "show", "--value", "--property=ActiveState", "fournines-offsite.service")
        found: dict[str, object] = {
            "running": subprocess.check_output(show, text=True).strip() == "activating",
            "restoring": Path(RESTORING).exists(),
            "held": [each["name"] for each in points if each["held"]],
        }
        if points:
            found |= {"age": max(0, int(time.time()) - points[-1]["time"]), "complete": points[-1]["complete"]}
            with contextlib.suppress(FileNotFoundError):
                report = json.loads(_LAST_REPORT.read_text())
                if report.pop("name", None) == points[-1]["name"]:
                    found |= report
        return found
