"""The limitations of a report's evidence, most serious first. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fournines.drills.budget_rule import REASONS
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
    yield from _inconclusive(evidence)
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
    if "vm" in evidence.fidelities:
        yield Weakness(
            "Hosts are VMs", "They have their own kernels, but no server's firmware, disks or network cards."
        )
    if len(evidence.fidelities) > 1:
        yield Weakness("Mixed host types", "This page pools several fidelities. Report them separately.")
    if len(evidence.connections) > 1:
        yield Weakness("Mixed connection modes", "This page pools fresh and kept connections. Report them separately.")
    yield Weakness(
        "Failure rates",
        "Faults were injected. Yearly figures use published or assumed rates: see nines predict --rates.",
    )
    if undrilled := [cause for each in services if each.state == "unmeasured" and (cause := _costliest(each))]:
        yield Weakness("Predicted only: the largest cause of downtime", "; ".join(undrilled) + ".")


def _inconclusive(evidence: Evidence) -> Iterator[Weakness]:
    """The probes with an inconclusive budget in any valid drill, by reason."""
    measured = [drill.measured for drill in evidence.drills if drill.measured and drill.valid and not drill.null]
    for reason, text in REASONS.items():
        if names := sorted({probe.name for each in measured for probe in each.probes if probe.reason == reason}):
            yield Weakness(f"Inconclusive: {text}", f"{count(len(names), 'probe')}: {', '.join(names)}.")


def _costliest(service: ServiceVerdict) -> str:
    """`a volume: all storage hosts at once, 7.2 minutes a year`; empty without a prediction."""
    if service.predicted is None or not service.predicted.causes:
        return ""
    worst = max(service.predicted.causes, key=lambda cause: (cause.minutes_per_year, cause.what))
    return f"{service.title}: {worst.what}, {worst.minutes_per_year:.1f} minutes a year"
