"""The contents of an evidence folder, as plain data."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from fournines.clients.workload.history import Entry
from fournines.drills.audits import Verdict
from fournines.drills.evidence.files import CampaignFile, EndFile, ErrorFile, NoiseFile, PlanFile, ReportFile
from fournines.drills.faults import recorded
from fournines.drills.report import ProbeReport

DrillStatus = Literal["failed", "broken", "unfinished", "void", "over", "unknown", "kept"]
"""Worst first.

failed       an audit found a violation
broken       an evidence file is missing, unreadable or invalid
unfinished   the drill has no report
void         the measurement is invalid
over         an outage exceeded the budget of the fault class
unknown      the end of an outage was not observed, or a budget or an audit was inconclusive
kept         within budget, and every audit passed
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Measured:
    """A drill's measurements. Times are seconds from the fault injection."""

    begin_s: float
    """Start of the recording; negative."""
    injected_s: float
    heal_s: float
    end_s: float
    healthy_s: float | None
    """When every service was healthy again; None if not within the drill."""
    probes: tuple[ProbeReport, ...]
    """Recomputed from the samples. The times of their `outages` also count from the injection."""
    audits: tuple[Verdict, ...]
    void: tuple[str, ...]
    notes: tuple[str, ...]
    differs: tuple[str, ...]
    """Mismatches between report.json and the samples."""
    noise: NoiseFile
    operations: tuple[Entry, ...] = ()
    """The workload's operations that had not ended before the fault."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Drill:
    name: str
    """The name of the drill's folder."""
    number: int
    fault: str
    letter: str
    """The fault class; empty if unknown."""
    target: str
    hosts: tuple[str, ...]
    at: str
    """UTC time of the plan, else of the injection; empty if neither was recorded."""
    plan: PlanFile | None
    result: ReportFile | ErrorFile | None
    """As recorded. Both are None for a missing or broken file, and `result` also after a broken plan."""
    columns: Mapping[str, str]
    """Probe -> the user-visible service that it measures: a column of the budget table, or the probe's own title."""
    forecasts: Mapping[str, float]
    """Probe -> the timer bound in seconds, recorded before the fault. Only probes that the fault affects."""
    measured: Measured | None
    why: str = ""
    """Why there is no measurement."""
    error_code: str = ""
    """The `EVIDENCE-*` code of the first broken file."""
    logs: int = 0
    """Number of daemon logs saved."""

    @property
    def broken(self) -> bool:
        return bool(self.error_code)

    @property
    def kind(self) -> str:
        """The key for grouping drills: the fault, plus the daemon for a daemon fault."""
        known = recorded(self.fault, self.target)
        return known.kind if known else self.fault

    @property
    def null(self) -> bool:
        """No fault was injected, so any outage is measurement noise."""
        return self.letter == "-"

    @property
    def valid(self) -> bool:
        """Whether the outage durations count. A failed audit counts even in an invalid drill."""
        return self.measured is not None and not self.measured.void

    @property
    def status(self) -> DrillStatus:
        measured = self.measured
        if measured is None:
            return "broken" if self.broken else "unfinished"
        if any(audit.verdict == "fail" for audit in measured.audits):
            return "failed"
        if measured.void:
            return "void"
        if any(probe.budget_kept is False for probe in measured.probes):
            return "over"
        open_ended = any(probe.outage.upper_s is None for probe in measured.probes)
        unsure = open_ended or any(one.verdict == "inconclusive" and not one.background for one in measured.probes)
        return "unknown" if unsure or any(audit.verdict == "unknown" for audit in measured.audits) else "kept"


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    """One folder: a campaign, or a single drill (`campaign` is None)."""

    folder: Path
    """For error messages only: a report must not depend on the folder's location."""
    campaign: CampaignFile | None
    end: EndFile | None
    drills: tuple[Drill, ...]
    """In the order of their folders."""
    fidelities: tuple[str, ...]
    """Kinds of hosts; more than one if drills differ."""
    connections: tuple[str, ...]
    """Connection modes of the API clients; more than one if drills differ."""
    digest: str
    """SHA-256 over the names and contents of all files read."""
    files: int
    requests: int
