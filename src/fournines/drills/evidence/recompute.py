"""Recomputes a drill's outages from its samples, with the functions that the drill itself used. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fournines.clients.prober.samples import Sample
from fournines.clients.probes import catalogue
from fournines.drills.evidence.files import BoundsFile, ReportFile
from fournines.drills.outages import Bounds, Outage
from fournines.drills.report import Marks, ProbeReport, evaluate_samples

_TOLERANCE_S = 0.002
"""report.json rounds to milliseconds."""


def probes(report: ReportFile, samples: Sequence[Sample]) -> tuple[tuple[ProbeReport, ...], tuple[str, ...]]:
    """Returns (probes, with outage times relative to the fault; mismatches with the recorded report)."""
    t0 = min((sample.intended for sample in samples), default=0.0)
    times = report.times
    at = (times.inject_s, times.injected_s, times.heal_s, times.end_s, times.since_s)
    marks = Marks(*(t0 + seconds for seconds in at))
    known = catalogue()
    found: list[ProbeReport] = []
    differs: list[str] = []
    for probe in report.probes:
        one = evaluate_samples(
            name=probe.name,
            service=probe.service,
            stall_s=known[probe.name].stall_s if probe.name in known else None,
            samples=[sample for sample in samples if sample.probe == probe.name],
            marks=marks,
            interval_s=probe.interval_s,
            budget_s=None if probe.budget_s is None else float(probe.budget_s),
            bound_s=probe.bound_s,
            deadline_s=probe.deadline_s or (known[probe.name].deadline_s if probe.name in known else None),
            focus=report.focus,
        )
        if not _same(one.outage, probe.outage):
            differs.append(f"{probe.name}: {_text(one.outage)} from samples, {_text(probe.outage)} in report.json")
        found.append(replace(one, outages=tuple(_relative_to(each, marks.inject) for each in one.outages)))
    if unlisted := sorted({sample.probe for sample in samples} - {probe.name for probe in report.probes}):
        differs.append(f"{', '.join(unlisted)}: in the samples but not in report.json")
    return tuple(found), tuple(differs)


def _relative_to(outage: Outage, instant: float) -> Outage:
    return replace(
        outage,
        first_bad=outage.first_bad - instant,
        last_bad=outage.last_bad - instant,
        last_good=None if outage.last_good is None else outage.last_good - instant,
        next_good=None if outage.next_good is None else outage.next_good - instant,
        known=outage.known - instant,
    )


def _same(computed: Bounds, recorded: BoundsFile) -> bool:
    if abs(computed.lower_s - recorded.lower_s) > _TOLERANCE_S:
        return False
    if computed.upper_s is None or recorded.upper_s is None:
        return computed.upper_s is recorded.upper_s
    return abs(computed.upper_s - recorded.upper_s) <= _TOLERANCE_S


def _text(bounds: Bounds | BoundsFile) -> str:
    upper = "?" if bounds.upper_s is None else f"{bounds.upper_s:.3f}"
    return f"{bounds.lower_s:.3f} to {upper} s"
