"""The verdict for each user-visible service, and the report's headline. Pure.

Drills measure how a cloud recovers, not how often it fails, so no text here claims more than was observed.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from fournines.design.predict.visible import VISIBLE
from fournines.drills.audits import Verdict
from fournines.drills.evidence import Drill, Evidence
from fournines.drills.evidence.files import PredictedFile
from fournines.drills.outages import NONE, Bounds
from fournines.drills.report import ProbeReport

State = Literal["over", "unknown", "kept", "unlimited", "unmeasured"]
Tone = Literal["bad", "unsure", "good"]


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceVerdict:
    """One user-visible service over all valid drills, except null drills."""

    name: str
    title: str
    probes: tuple[str, ...]
    drills: int
    """Number of drills with a budget for this service: the sum of `kept`, `over` and `unknown`."""
    kept: int
    over: int
    unknown: int
    worst: Bounds
    """The longest outage of any probe that has a budget."""
    worst_drill: int | None
    predicted: PredictedFile | None

    @property
    def state(self) -> State:
        if not self.probes:
            return "unmeasured"
        if self.over:
            return "over"
        if self.unknown:
            return "unknown"
        return "kept" if self.drills else "unlimited"


@dataclass(frozen=True, slots=True)
class Headline:
    tone: Tone
    title: str
    sentences: tuple[str, ...]


def services(evidence: Evidence) -> tuple[ServiceVerdict, ...]:
    """The services that were probed or predicted, in the order of `nines predict`."""
    drills = [drill for drill in evidence.drills if drill.valid and not drill.null]
    predicted = {each.name: each for each in evidence.campaign.predicted.services} if evidence.campaign else {}
    found: list[ServiceVerdict] = []
    taken: set[str] = set()
    for visible in VISIBLE:
        # If two services share a column, the probes measure the first, and the second has none.
        column = "" if visible.column in taken else visible.column
        taken.add(visible.column)
        one = _service(visible.name, visible.title, column, drills, predicted.get(visible.name))
        if one.probes or one.predicted:
            found.append(one)
    sentences = sorted({column for drill in drills for column in drill.columns.values()} - taken)
    return (*found, *(_service(column, column, column, drills, None) for column in sentences))


def _service(
    name: str, title: str, column: str, drills: Sequence[Drill], predicted: PredictedFile | None
) -> ServiceVerdict:
    counts = {"kept": 0, "over": 0, "unknown": 0}
    names: set[str] = set()
    worst, where = NONE, None
    for drill in drills:
        probes = [each for each in _probes(drill) if each.met and drill.columns.get(each.name) == column]
        names |= {each.name for each in probes}
        for each in probes:
            if each.budget_s is not None and each.outages and _longer(each.outage, worst):
                worst, where = each.outage, drill.number
        budgeted = [each.budget_kept for each in probes if each.budget_s is not None]
        if budgeted:
            counts["over" if False in budgeted else "unknown" if None in budgeted else "kept"] += 1
    return ServiceVerdict(
        name=name,
        title=title,
        probes=tuple(sorted(names)),
        drills=sum(counts.values()),
        **counts,
        worst=worst,
        worst_drill=where,
        predicted=predicted,
    )


def _probes(drill: Drill) -> tuple[ProbeReport, ...]:
    return drill.measured.probes if drill.measured else ()


def _longer(one: Bounds, other: Bounds) -> bool:
    """An unknown upper bound is longer than any number."""

    def size(bounds: Bounds) -> tuple[bool, float]:
        return (bounds.upper_s is None, bounds.lower_s if bounds.upper_s is None else bounds.upper_s)

    return size(one) > size(other)


def count(number: int, one: str, many: str = "") -> str:
    return f"{number:,} {one if number == 1 else many or one + 's'}"


def headline(evidence: Evidence, found: Sequence[ServiceVerdict]) -> Headline:
    """Failed audits take precedence over outage durations, and unknown results over good ones."""
    drills = [drill for drill in evidence.drills if drill.valid and not drill.null]
    failed = [drill for drill in evidence.drills if drill.status == "failed"]
    broken = [drill for drill in evidence.drills if drill.broken]
    unfinished = [drill for drill in evidence.drills if drill.status == "unfinished"]
    inconclusive = [drill for drill in drills if any(each.verdict == "unknown" for each in _audits(drill))]
    measured = [each for each in found if each.probes]
    over = [each for each in measured if each.state == "over"]
    unknown = [each for each in measured if each.unknown]
    sentences: list[str] = []
    if failed:
        checks = sorted({each.name for drill in failed for each in _audits(drill) if each.verdict == "fail"})
        sentences.append(f"Failed audits in {_drills(failed)}: {', '.join(checks)}. This overrides all other results.")
    elif checked := [drill for drill in evidence.drills if _audits(drill)]:
        total = sum(len(_audits(drill)) for drill in checked)
        sentences.append(f"No audit failed ({count(total, 'audit')} in {count(len(checked), 'drill')}).")
    if drills:
        sentences.append(_durations(len(drills), len(measured), over))
    if intervals := [probe.interval_s for drill in drills for probe in _probes(drill)]:
        sentences.append(
            f"Probe intervals were up to {max(intervals):.3g} s: a shorter outage may have gone undetected."
        )
    if unknown:
        titles = ", ".join(each.title for each in unknown)
        sentences.append(f"Inconclusive: {titles}. The samples show neither a met nor a missed budget.")
    if inconclusive:
        sentences.append(f"Unknown: an audit was inconclusive in {_drills(inconclusive)}.")
    if unfinished:
        sentences.append(f"Unknown: {_drills(unfinished)} did not finish.")
    if broken:
        sentences.append(f"The evidence of {_drills(broken)} cannot be read.")
    sentences.append("Drills measure how this cloud recovers, not how often it fails.")
    if failed:
        return Headline("bad", "Not safe: an audit failed", tuple(sentences))
    if not drills:
        return Headline("unsure", "No valid measurements", tuple(sentences))
    if over:
        short = f"{len(over)} of {count(len(measured), 'service')}"
        return Headline("bad", f"Too slow to recover: {short} over budget", tuple(sentences))
    budgeted = [each for each in measured if each.drills]
    if not budgeted:
        return Headline("unsure", "These faults have no budget", tuple(sentences))
    if unknown or inconclusive or unfinished or broken:
        return Headline("unsure", "No budget was missed, but some results are unknown", tuple(sentences))
    if budgeted != measured:
        return Headline("good", "Every service with a budget recovered within it", tuple(sentences))
    return Headline("good", "Every service recovered within its budget", tuple(sentences))


def _durations(drills: int, measured: int, over: Sequence[ServiceVerdict]) -> str:
    text = f"{count(drills, 'fault')} {'was' if drills == 1 else 'were'} injected while {count(measured, 'service')}"
    text += f" {'was' if measured == 1 else 'were'} probed."
    if not over:
        return text
    worst = ", ".join(f"{each.title} ({each.over} of {each.drills})" for each in over)
    return f"{text} Over budget: {worst}."


def _audits(drill: Drill) -> tuple[Verdict, ...]:
    return drill.measured.audits if drill.measured else ()


def _drills(drills: Sequence[Drill]) -> str:
    numbers = [str(drill.number) for drill in drills]
    if len(numbers) > 6:
        return f"{len(numbers)} drills (first {numbers[0]})"
    return f"drill {numbers[0]}" if len(numbers) == 1 else f"drills {', '.join(numbers[:-1])} and {numbers[-1]}"
