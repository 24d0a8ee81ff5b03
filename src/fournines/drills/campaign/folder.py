"""Writes a campaign's folder: `results/TIME-prove/`, with `results/latest` pointing to it.

`fournines.drills.evidence` reads the folder and documents its layout. A drill's folder also has two files that nines
never reads back: `events.jsonl` (progress events) and `defect.txt` (the traceback of a bug in nines).

Every JSON file is written atomically, and a drill's folder appears together with its plan, so a campaign can resume
after `kill -9` at any moment. A drill with neither report nor error was killed.
"""

from __future__ import annotations

import contextlib
import datetime as dt
import fcntl
import json
import os
import shutil
from collections.abc import Generator, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from fournines.drills.campaign.choice import Planned
from fournines.drills.campaign.outcome import KILLED, Outcome, of_error, of_report
from fournines.drills.evidence import read_campaign, read_plan, read_result
from fournines.drills.evidence.files import CampaignFile, PlanFile, ReportFile
from fournines.drills.faults import Letter
from fournines.drills.forecast import Forecast
from fournines.drills.results import Results
from fournines.errors import LockedError
from fournines.state import write_private

FORMAT = 1


def utc() -> str:
    """The current time as ISO 8601, in milliseconds."""
    return dt.datetime.now(dt.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


@dataclass(frozen=True, slots=True)
class DrillFolder:
    """One drill's folder. Its plan.json always exists."""

    path: Path

    @property
    def number(self) -> int:
        return int(self.path.name.partition("-")[0])

    @property
    def plan(self) -> PlanFile:
        return read_plan(self.path)

    @property
    def results(self) -> Results:
        return Results(self.path)

    def record_forecast(self, forecast: Forecast) -> None:
        """Add the hosts and predictions to the plan."""
        _write(self.path / "plan.json", self.plan.model_dump(mode="json") | forecast.as_json())

    def record_error(self, kind: str, message: str) -> None:
        """Record why the drill has no report."""
        _write(self.path / "error.json", {"message": message, "kind": kind, "at": utc()})

    @property
    def outcome(self) -> Outcome | None:
        """None if the drill is running or was killed. Reads no samples."""
        plan, result = self.plan, read_result(self.path)
        if result is None:
            return None
        if isinstance(result, ReportFile):
            return of_report(plan, result, _duration(plan, [self.results.report]))
        error = self.path / "error.json"
        # A kill is recorded only when the campaign resumes, which may be days later.
        last = [each for each in self.path.rglob("*") if each != error] if result.kind == KILLED else [error]
        return of_error(plan, result, _duration(plan, last))


@dataclass(frozen=True, slots=True)
class Folder:
    """One campaign's folder."""

    path: Path

    @classmethod
    def new(cls, results: Path, header: Mapping[str, Any]) -> Self:
        """Create the folder and point `latest` at it. `header` is campaign.json without `format` and `started`."""
        folder = cls(Results.new(results, "prove").folder)
        _write(folder.path / "campaign.json", {"format": FORMAT, "started": utc(), **header})
        return folder

    @classmethod
    def resumable(cls, results: Path) -> Self | None:
        """The newest campaign that has not ended."""
        started = [cls(file.parent) for file in results.glob("*/campaign.json") if not file.parent.is_symlink()]
        unfinished = [folder for folder in started if not (folder.path / "end.json").exists()]
        return max(unfinished, key=lambda folder: (folder.header.started, folder.path.name), default=None)

    @property
    def header(self) -> CampaignFile:
        return read_campaign(self.path)

    @property
    def drills(self) -> list[DrillFolder]:
        """Sorted by number."""
        found = [DrillFolder(plan.parent) for plan in self.path.glob("drills/[0-9]*/plan.json")]
        return sorted(found, key=lambda each: each.number)

    @property
    def outcomes(self) -> Iterator[Outcome]:
        """The outcomes of all finished drills, sorted by number."""
        return (outcome for drill in self.drills if (outcome := drill.outcome))

    def begin(self, planned: Planned, letter: Letter) -> DrillFolder:
        """Create a drill's folder with its plan, atomically."""
        plan: dict[str, Any] = {
            "number": planned.number,
            "fault": planned.fault,
            "letter": letter,
            "target": planned.target,
            "speed": planned.speed,
            "delay_s": planned.delay_s,
            "hold_s": planned.hold_s,
            "at": utc(),
            "hosts": [],
            "roles": [],
            "predicted": {},
        }
        new = self.path / "drills/.new"
        shutil.rmtree(new, ignore_errors=True)
        new.mkdir(parents=True, mode=0o700)
        _write(new / "plan.json", plan)
        folder = new.with_name(f"{planned.number:04}-{planned.fault}")
        new.rename(folder)
        return DrillFolder(folder)

    def end(self, why: str) -> None:
        """Mark the campaign as ended, so that it cannot be resumed."""
        _write(self.path / "end.json", {"why": why, "at": utc()})

    @contextlib.contextmanager
    def locked(self) -> Generator[None]:
        """An exclusive lock, which the kernel releases when the process dies. Raises LockedError."""
        file = os.open(self.path / "campaign.json", os.O_RDONLY)
        try:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise LockedError(
                    f"another process is running campaign {self.path.name}",
                    "wait for that process, or stop it",
                    code="CAMPAIGN-LOCKED",
                ) from None
            yield
        finally:
            os.close(file)


def _duration(plan: PlanFile, files: Iterable[Path]) -> float:
    """Seconds from the plan to the last modification of these files."""
    started = dt.datetime.fromisoformat(plan.at).timestamp()
    return max(0.0, max(each.stat().st_mtime for each in files) - started)


def _write(path: Path, data: Mapping[str, Any]) -> None:
    write_private(path, json.dumps(data, indent=1) + "\n")
