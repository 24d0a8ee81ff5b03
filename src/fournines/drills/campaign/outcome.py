"""Derives a drill's outcome from its plan and its report or error. Pure.

ok         every audit passed, and the measurement is valid
fail       an audit found a violation; overrides all other results
void       the measurement is invalid
unknown    an audit was inconclusive
error      the drill ended without a report
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from math import inf
from typing import Any, Literal

from fournines.drills.evidence.files import ErrorFile, PlanFile, ReportFile
from fournines.drills.focus import in_background

Result = Literal["ok", "fail", "void", "unknown", "error"]
KILLED = "Killed"
"""The `kind` in error.json of a drill whose process was killed."""


@dataclass(frozen=True, slots=True)
class Worst:
    """The longest outage of any probe."""

    probe: str
    upper_s: float | None
    """None if the end of the outage was not observed."""
    budget_s: float | None
    """None if the fault class has no budget."""

    @property
    def length(self) -> float:
        return inf if self.upper_s is None else self.upper_s

    def as_json(self) -> dict[str, Any]:
        return {"probe": self.probe, "upper_s": self.upper_s, "budget_s": self.budget_s}


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """The outcome of a finished drill."""

    number: int
    fault: str
    target: str
    hosts: tuple[str, ...]
    result: Result
    why: str = ""
    """The failed or inconclusive audits, the reasons for a void measurement, or the error."""
    worst: Worst | None = None
    over: tuple[str, ...] = ()
    """Probes whose outage exceeded their budget."""
    inconclusive: tuple[str, ...] = ()
    """Probes whose budget was neither met nor missed, those with an outage first. With a focus, only those in it."""
    audits: Mapping[str, int]
    """Verdict -> number of audits."""
    measured: bool
    """Whether the outage durations are valid, regardless of the audits."""
    seconds: float
    """Duration from the plan to the end of the drill."""
    interrupted: bool = False
    """Ended by a signal."""

    @property
    def over_budget(self) -> bool:
        """Whether a valid measurement missed a budget."""
        return self.measured and bool(self.over)

    @property
    def conclusive(self) -> bool:
        return self.result in ("ok", "fail")

    def as_json(self) -> dict[str, Any]:
        return {
            "number": self.number,
            "fault": self.fault,
            "target": self.target,
            "hosts": list(self.hosts),
            "result": self.result,
            "why": self.why,
            "worst": self.worst and self.worst.as_json(),
            "over_budget": list(self.over),
            "inconclusive": list(self.inconclusive),
            "audits": dict(self.audits),
            "seconds": round(self.seconds, 1),
        }


def of_report(plan: PlanFile, report: ReportFile, seconds: float) -> Outcome:
    failed = [f"{each.name}: {each.detail}" for each in report.audits if each.verdict == "fail"]
    unknown = [f"{each.name}: {each.detail}" for each in report.audits if each.verdict != "ok"]
    result: Result = "fail" if failed else "void" if report.void else "unknown" if unknown else "ok"
    worst = [Worst(each.name, each.outage.upper_s, each.budget_s) for each in report.probes]
    return Outcome(
        number=plan.number,
        fault=plan.fault,
        target=plan.target,
        hosts=report.hosts,
        result=result,
        why="; ".join(failed or report.void or unknown),
        worst=max(worst, key=lambda each: each.length, default=None),
        over=tuple(each.name for each in report.probes if each.budget_kept is False),
        inconclusive=tuple(
            each.name
            for each in sorted(report.probes, key=lambda each: not each.outages)
            if each.budget_s is not None
            and each.budget_kept is None
            and not in_background(each.name, each.service, report.focus)
        ),
        audits=Counter(str(each.verdict) for each in report.audits),
        measured=not report.void,
        seconds=seconds,
    )


def of_error(plan: PlanFile, error: ErrorFile, seconds: float) -> Outcome:
    return Outcome(
        number=plan.number,
        fault=plan.fault,
        target=plan.target,
        hosts=plan.hosts,
        result="error",
        why=f"{error.kind}: {error.message}",
        audits={},
        measured=False,
        seconds=seconds,
        interrupted=error.kind in (KILLED, KeyboardInterrupt.__name__),
    )
