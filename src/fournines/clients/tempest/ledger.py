"""Records what a run owns in the cloud, so that a later run can clean up after a killed one.

FOLDER/PREFIX/                exists until the run's resources are deleted
FOLDER/PREFIX/projects        the IDs of the projects created for it, one a line, also of deleted ones
FOLDER/PREFIX/settings.json   cloud-wide settings that its tests change, as they were before
"""

from __future__ import annotations

import json
import re
import secrets
import shutil
import string
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fournines.state import write_private

_PREFIX = re.compile("nines[a-z0-9]{4}")
"""Short, because Keystone allows 64 characters, and Tempest appends up to 54."""


@dataclass(frozen=True, slots=True)
class Ledger:
    folder: Path

    @property
    def prefix(self) -> str:
        """The names of the run's resources start with this and a hyphen."""
        return self.folder.name

    @property
    def projects_file(self) -> Path:
        return self.folder / "projects"

    def projects(self) -> set[str]:
        return set(self.projects_file.read_text(encoding="utf-8").split()) if self.projects_file.exists() else set()

    def add_project(self, project: str) -> None:
        with open(self.projects_file, "a", encoding="utf-8") as file:
            file.write(f"{project}\n")

    def settings(self) -> dict[str, Any]:
        path = self.folder / "settings.json"
        return json.loads(path.read_text(encoding="utf-8")) if path.exists() else {}

    def save_settings(self, settings: dict[str, Any]) -> None:
        write_private(self.folder / "settings.json", json.dumps(settings))

    def close(self) -> None:
        shutil.rmtree(self.folder)


def create(folder: Path) -> Ledger:
    while True:
        suffix = "".join(secrets.choice(string.ascii_lowercase + string.digits) for _ in range(4))
        ledger = Ledger(folder / f"nines{suffix}")
        if not ledger.folder.exists():
            ledger.folder.mkdir(parents=True)
            return ledger


def pending(folder: Path) -> list[Ledger]:
    """The ledgers of runs that have not been cleaned up."""
    return [Ledger(each) for each in sorted(folder.glob("*")) if _PREFIX.fullmatch(each.name)]
