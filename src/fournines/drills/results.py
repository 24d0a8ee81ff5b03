"""Evidence folders: `results/TIME-FAULT/` for each drill, with `results/latest` linking to the newest.

samples.jsonl   one request per line (fournines.clients.prober.samples)
faults.jsonl    the drill's actions and their times
operations.jsonl  the workload's history, if any (fournines.clients.workload.history)
report.json     the report; missing if the drill did not finish
logs/           the daemons' logs (fournines.drills.logs)
cores.jsonl     CPU usage on this machine, for a lab (fournines.drills.core_usage)
block-write.jsonl  the samples of a writer that was a target itself (fournines.drills.targeted_writer)
prober.err      the prober's standard error; normally empty
PROBE.err       the standard error of a probe on a host, including librbd's warnings about a degraded cluster
"""

from __future__ import annotations

import datetime as dt
import json
import os
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fournines.state import write_private


@dataclass(frozen=True, slots=True)
class Results:
    """One drill's evidence folder."""

    folder: Path

    @classmethod
    def new(cls, results: Path, name: str) -> Results:
        """Make the folder and point `latest` at it."""
        base = f"{dt.datetime.now(dt.UTC):%Y%m%dT%H%M%SZ}-{name}"
        results.mkdir(parents=True, exist_ok=True, mode=0o700)
        number = 1
        while True:
            folder = results / (base if number == 1 else f"{base}-{number}")
            try:
                folder.mkdir(mode=0o700)
                break
            except FileExistsError:
                number += 1
        link = results / f".latest.{os.getpid()}"
        link.unlink(missing_ok=True)
        link.symlink_to(folder.name)
        link.replace(results / "latest")
        return cls(folder)

    @property
    def samples(self) -> Path:
        return self.folder / "samples.jsonl"

    @property
    def cores(self) -> Path:
        return self.folder / "cores.jsonl"

    @property
    def report(self) -> Path:
        return self.folder / "report.json"

    def done(self, what: str, **more: Any) -> float:
        """Append an action to faults.jsonl, and return its time (CLOCK_MONOTONIC, seconds)."""
        now = time.monotonic()
        line = {"time": round(now, 6), "utc": dt.datetime.now(dt.UTC).isoformat(timespec="milliseconds"), "what": what}
        with (self.folder / "faults.jsonl").open("a", encoding="utf-8") as file:
            file.write(json.dumps(line | more) + "\n")
        return now

    def write_report(self, report: dict[str, Any]) -> None:
        """Write the report atomically and durably: a campaign resumes from its reports, even after a power loss."""
        write_private(self.report, json.dumps(report, indent=1) + "\n")
