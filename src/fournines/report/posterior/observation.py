"""Derives observations from evidence: one for each probe of each drill. Pure.

Durations come from the recorded reports of drills that are not void. Whether a probe's service recovered unattended:

    no       it was down at the end, or from the fault until the heal; or an audit failed, even in a void drill
    unknown  the drill is unfinished or void, the recording starts in an outage, the service was flapping when the drill
             timed out and healed, or the cloud's health afterwards is unknown
    yes      otherwise, however long it took
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import cast

from fournines.clients import probes
from fournines.drills import faults
from fournines.drills.evidence import BrokenError, Drill, Evidence
from fournines.drills.evidence.files import CampaignFile, ForecastFile, ProbeFile, ReportFile
from fournines.drills.outages import Bounds
from fournines.model.columns import Column
from fournines.services import daemons
from fournines.services.protocols import Supervised

STEADY_S = 10.0
"""A drill heals after this long without a failed request, or when it times out."""
_TIMEOUT_NOTE = "not served for"
"""Prefix of the note in report.json that marks such a timeout. Stored evidence contains it, so it cannot change."""
_HEALTH_AUDITS = ("recovered", "round-trips")
"""The audits that establish whether the cloud was healthy afterwards."""


@dataclass(frozen=True, slots=True, order=True)
class Class:
    """Drills are pooled within a class, never across classes."""

    fault: str
    roles: tuple[str, ...]
    """Roles of the affected hosts, sorted."""
    configuration: str
    """Digest of the hosts' configuration; empty if not recorded."""
    fidelity: str
    """`container` or `metal`."""
    connections: str
    """Connection mode of the API clients: `fresh` or `kept`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Observation:
    """One probe's result in one drill. Times are seconds; unknown is None, never zero."""

    drill: str
    """Unique in the campaign."""
    of: Class
    letter: str
    """Class in the budget table; `-` for the null fault."""
    target: str
    """As requested: `vip`, `storage:2`, a host name."""
    hosts: tuple[str, ...]
    silences: bool
    """As `Fault.silences`: everything on the hosts goes down at once."""
    stops: str
    """As `Fault.stops`: the service whose daemon was stopped."""
    blocks: bool
    """As `Fault.blocks`: no failover is possible."""
    probe: str = ""
    """Empty if the drill ended before its probes were chosen."""
    column: Column | None = None
    """None without a probe, for an unknown probe, and for one that measures no column."""
    service: str = ""
    """The service that was probed."""
    outage: Bounds | None = None
    """The worst outage, which is charged against the budget."""
    total: Bounds | None = None
    """All outages together, including failback: the cost of one such event."""
    budget_s: float | None = None
    bound_s: float | None = None
    recovered: bool | None = None
    """Whether the service recovered unattended."""
    why: str = ""
    """The reason when `recovered` is not True."""


def observations(evidence: Evidence) -> tuple[Observation, ...]:
    """Raises BrokenError for a single drill without a report, and if a plan, report or error is not readable JSON."""
    for drill in evidence.drills:
        if drill.result is None and drill.error_code in ("EVIDENCE-UNREADABLE", "EVIDENCE-CORRUPT"):
            raise BrokenError(f"{evidence.folder}: {drill.why}", code=drill.error_code)
        if evidence.campaign is None and not isinstance(drill.result, ReportFile) and not drill.broken:
            raise BrokenError(
                f"{evidence.folder} contains neither a campaign nor a finished drill",
                "see nines prove --help",
                code="EVIDENCE-INCOMPLETE",
            )
    return tuple(each for drill in evidence.drills for each in _observe(drill, evidence.campaign))


def _observe(drill: Drill, campaign: CampaignFile | None) -> Iterator[Observation]:
    report = drill.result if isinstance(drill.result, ReportFile) else None
    forecasts: Mapping[str, ForecastFile] = drill.plan.predicted if drill.plan else {}
    common = _common(drill, report, campaign)
    if report and not report.void:
        # A probe with no request in flight during the failover observed nothing.
        yield from (_measured(common, probe, report, forecasts.get(probe.name)) for probe in report.probes if probe.met)
        return
    # A failed audit counts even when the measurement is void.
    failed = _first_failed_audit(report) if report else ""
    why = f"void: {'; '.join(report.void)}" if report else drill.why if drill.result or drill.broken else "unfinished"
    common = replace(common, recovered=False if failed else None, why=failed or why)
    for name, forecast in forecasts.items():
        yield replace(
            common,
            probe=name,
            column=_column(name, forecast),
            service=forecast.service,
            budget_s=forecast.budget_s,
            bound_s=forecast.bound_s,
        )
    if not forecasts:
        yield common


def _common(drill: Drill, report: ReportFile | None, campaign: CampaignFile | None) -> Observation:
    """The fields that all probes of a drill share."""
    known = faults.recorded(drill.fault, drill.target)
    subject, _, member = drill.target.partition(":")
    source = report or campaign
    return Observation(
        drill=drill.name,
        of=Class(
            drill.kind or drill.name,
            tuple(sorted(set(drill.plan.roles))) if drill.plan else (),
            campaign.configuration if campaign else "",
            source.fidelity if source else "",
            source.connections if source else "fresh",
        ),
        letter=drill.letter or "?",
        target=Supervised.of(daemons()[subject][0]).primary
        if member == "primary" and subject in daemons()
        else drill.target,
        hosts=drill.hosts,
        silences=known is not None and known.silences,
        stops=known.stops if known else "",
        # Two faults together may lose quorum where neither does alone.
        blocks=drill.letter == "X" or (known is not None and known.blocks),
    )


def _column(probe: str, forecast: ForecastFile | None) -> Column | None:
    known = probes.catalogue().get(probe)
    if known and known.title:
        return None
    if forecast and forecast.column:
        return cast("Column", forecast.column)
    return known.column if known else None


def _measured(common: Observation, probe: ProbeFile, report: ReportFile, forecast: ForecastFile | None) -> Observation:
    unions = [probe.phases[name].union for name in ("fault", "failback") if name in probe.phases]
    uppers = [each.upper_s for each in unions]
    total = Bounds(
        sum(each.lower_s for each in unions),
        None if None in uppers else sum(each for each in uppers if each is not None),
    )
    recovered, why = _recovered(probe, report, common.blocks)
    return replace(
        common,
        probe=probe.name,
        column=_column(probe.name, forecast),
        service=probe.service,
        outage=Bounds(probe.outage.lower_s, probe.outage.upper_s),
        total=total,
        budget_s=probe.budget_s,
        # Prefer the bound that was recorded before the fault.
        bound_s=forecast.bound_s if forecast else probe.bound_s,
        recovered=recovered,
        why=why,
    )


def _first_failed_audit(report: ReportFile) -> str:
    return next((f"{each.name}: {each.detail}" for each in report.audits if each.verdict == "fail"), "")


def _recovered(probe: ProbeFile, report: ReportFile, blocks: bool) -> tuple[bool | None, str]:
    """Returns (whether the service recovered unattended, the reason if not or if unknown)."""
    inject, heal = report.times.inject_s, report.times.heal_s
    if failed := _first_failed_audit(report):
        return False, failed
    # A request in flight at the injection is attributed to the fault.
    after = [each for each in probe.outages if each.last_bad >= inject]
    if any(each.upper_s is None for each in after):
        return False, "never recovered"
    if not blocks and any(each.first_bad < heal <= each.last_bad for each in after):
        return False, "recovered only after the heal"
    if any(each.upper_s is None for each in probe.outages):
        return None, "the recording starts in an outage"
    if any(note.startswith(_TIMEOUT_NOTE) for note in report.notes) and any(
        heal - STEADY_S <= each.last_bad < heal for each in after
    ):
        return None, "flapping at the time of the heal"
    inconclusive = [each.name for each in report.audits if each.verdict != "ok" and each.name in _HEALTH_AUDITS]
    return (None, f"unknown: {', '.join(inconclusive)}") if inconclusive else (True, "")
