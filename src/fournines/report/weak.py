"""The limitations of a report's evidence, most serious first. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from fournines.drills.evidence import Evidence
from fournines.report.forecast import Calibration
from fournines.report.verdict import ServiceVerdict, count

MIN_DRILLS = 30
"""Fewer drills of a kind are weak evidence. With 30 and no failure, P(99.99 % SLO met) is only 0.70 in a simulated year
of 41 events."""


@dataclass(frozen=True, slots=True)
class Weakness:
    what: str
    why: str


def weaknesses(
    evidence: Evidence, services: Sequence[ServiceVerdict], calibration: Calibration
) -> tuple[Weakness, ...]:
    return tuple(_all(evidence, services, calibration))


def _all(evidence: Evidence, services: Sequence[ServiceVerdict], calibration: Calibration) -> Iterator[Weakness]:
    if missing := [each.title for each in services if each.state == "unmeasured"]:
        yield Weakness(f"Not measured: {', '.join(missing)}", "No probe sent a request during a failover.")
    if intervals := _longer_than_budgets(evidence):
        yield Weakness(
            f"{count(len(intervals), 'probe')} with an interval longer than the budget",
            f"Within budget then only rules out outages longer than the interval: {_by_interval(intervals)}.",
        )
    valid = Counter(drill.fault for drill in evidence.drills if drill.valid)
    selected = evidence.campaign.asked.faults if evidence.campaign else ()
    if never := [fault for fault in selected if not valid[fault]]:
        yield Weakness(f"Never drilled: {', '.join(sorted(never))}", "Selected, but without a valid drill.")
    by_kind = Counter(drill.kind for drill in evidence.drills if drill.valid and not drill.null)
    if few := [f"{fault} {number}" for fault, number in sorted(by_kind.items()) if number < MIN_DRILLS]:
        yield Weakness(
            f"Few drills of a kind: {', '.join(few)}",
            f"A failover that fails once in {MIN_DRILLS} times could easily have been missed.",
        )
    if longer := calibration.count(False):
        yield Weakness(
            f"{count(longer, 'outage')} longer than the timer bound",
            "The timers do not account for some delay, so predictions based on them are too optimistic.",
        )
    if mismatched := [drill.number for drill in evidence.drills if drill.measured and drill.measured.differs]:
        yield Weakness(
            f"Samples and report.json disagree in {count(len(mismatched), 'drill')} (first {mismatched[0]})",
            "This page uses the samples. Either another version of nines wrote report.json, or a file was modified.",
        )
    if "container" in evidence.fidelities:
        yield Weakness(
            "Hosts are containers on one machine",
            "They share the kernel, clock, page cache and cores. Disks that ignore fsync, clock jumps and failing "
            "network cards cannot occur.",
        )
    if len(evidence.fidelities) > 1:
        yield Weakness("Mixed host types", "This page pools containers and bare metal. Report them separately.")
    if len(evidence.connections) > 1:
        yield Weakness("Mixed connection modes", "This page pools fresh and kept connections. Report them separately.")
    yield Weakness(
        "Failure rates",
        "Faults were injected. Yearly figures use published or assumed rates: see nines predict --rates.",
    )
    if undrilled := [cause for each in services if each.state == "unmeasured" and (cause := _costliest(each))]:
        yield Weakness("Predicted only: the largest cause of downtime", "; ".join(undrilled) + ".")


def _longer_than_budgets(evidence: Evidence) -> Mapping[str, float]:
    """Probe -> its longest request interval in seconds, over drills where it met a budget shorter than the interval."""
    intervals: dict[str, float] = {}
    for drill in evidence.drills:
        for probe in drill.measured.probes if drill.measured and drill.valid and not drill.null else ():
            if probe.budget_kept and probe.interval_s > (probe.budget_s or 0):
                intervals[probe.name] = max(probe.interval_s, intervals.get(probe.name, 0))
    return intervals


def _by_interval(intervals: Mapping[str, float]) -> str:
    """`20 s for dashboard, dhcp-renew; 5 s for token`."""
    return "; ".join(
        f"{interval:.3g} s for {', '.join(name for name in intervals if intervals[name] == interval)}"
        for interval in sorted({*intervals.values()}, reverse=True)
    )


def _costliest(service: ServiceVerdict) -> str:
    """`a volume: all storage hosts at once, 7.2 minutes a year`; empty without a prediction."""
    if service.predicted is None or not service.predicted.causes:
        return ""
    worst = max(service.predicted.causes, key=lambda cause: (cause.minutes_per_year, cause.what))
    return f"{service.title}: {worst.what}, {worst.minutes_per_year:.1f} minutes a year"
