"""The recovery points of a store. Each is named after its archive of the databases, and exists once it has a marker."""

import subprocess
import time
from collections.abc import Collection
from pathlib import Path
from typing import Any

from fournines.services.backup.onhost.backup_retention import archives, expired
from fournines.services.backup.onhost.backup_space import HOME
from fournines.services.backup.onhost.backup_stores import Bucket

RESTORING = "/var/lib/fournines/offsite-restoring"
"""Exists on the controllers during the restore of a whole cloud, and names its phase."""
POINTS = "points/"
COMPLETE, INCOMPLETE = "complete", "incomplete"
_PREPARED = HOME / "offsite-prepared"


def folder_of(cloud: str) -> str:
    return f"offsite/{cloud}/"


def marked(cloud: str, sizes: "dict[str, int]") -> "list[dict[str, Any]]":
    """The recovery points in a listing of POINTS, oldest first: name, time, complete."""
    return [
        {"name": name, "time": each["time"], "complete": f"{name}.{COMPLETE}" in sizes}
        for each in archives(cloud, sizes)
        if {f"{(name := each['name'])}.{COMPLETE}", f"{name}.{INCOMPLETE}"} & sizes.keys()
    ]


def obsolete(points: "Collection[dict[str, Any]]", keep: int, now: float) -> "list[str]":
    """As for the databases' archives; the newest complete one always stays."""
    flagged = [each | {"flags": [] if each["complete"] else [INCOMPLETE]} for each in points]
    latest = max((each["time"] for each in points if each["time"] <= now), default=None)
    return expired(flagged, latest, keep) if latest else []


class Points:
    def __init__(self, settings: "dict[str, Any]") -> None:
        self._cloud, self._keep, self._root = settings["cloud"], settings["keep"], settings["s3"]
        listing = str(HOME / "offsite-bucket.json")
        self.s3 = self._root | {"prefix": self._root["prefix"] + POINTS, "listing": listing}
        self._store = Bucket({"s3": self.s3})

    def all(self) -> "list[dict[str, Any]]":
        return marked(self._cloud, self._store.sizes())

    def archive_since(self, began: float) -> "dict[str, Any] | None":
        return next((each for each in archives(self._cloud, self._store.sizes()) if each["time"] >= int(began)), None)

    def has_repository(self) -> bool:
        restic = self._root | {"prefix": self._root["prefix"] + "restic/", "listing": ""}
        return "config" in Bucket({"s3": restic}).sizes()

    def mark(self, name: str, complete: bool) -> None:
        self._store.touch(f"{name}.{COMPLETE if complete else INCOMPLETE}")

    def expire(self) -> "list[str]":
        """Also deletes the archives of runs that never ended. Returns the names of the points that stay."""
        sizes = self._store.sizes()
        points = marked(self._cloud, sizes)
        kept = {each["name"] for each in points} - {*obsolete(points, self._keep, time.time())}
        gone = tuple(each["name"] for each in archives(self._cloud, sizes) if each["name"] not in kept)
        # Markers before their archives.
        for name in sorted((each for each in sizes if each.startswith(gone)), reverse=True):
            self._store.delete(name)
        self._store.sizes()
        return sorted(kept)

    def note_prepared(self) -> None:
        _PREPARED.write_text(self._store.place(""))

    def prepared(self, url: str) -> bool:
        return _PREPARED.exists() and _PREPARED.read_text() == f"{url}/{folder_of(self._cloud)}{POINTS}"

    def facts(self) -> "dict[str, object]":
        times = [each["time"] for each in marked(self._cloud, self._store.known_sizes()) if each["complete"]]
        show = ("systemctl", "show", "--value", "--property=ActiveState", "fournines-offsite.service")
        return {
            "age": max(0, int(time.time()) - times[-1]) if times else None,
            "running": subprocess.check_output(show, text=True).strip() == "activating",
            "restoring": Path(RESTORING).exists(),
        }
