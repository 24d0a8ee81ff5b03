"""Summarizes evidence folders for the design document, with the verdicts of `nines report`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import typer

from fournines.design.document.subject import DrilledFault, DrillSummary
from fournines.design.document.wording import grouped
from fournines.drills.evidence import Drill, Evidence, read
from fournines.errors import NinesError
from fournines.model import Cloud
from fournines.model.site import without_url_passwords
from fournines.report import formatting
from fournines.report.document import document
from fournines.state import state_root


def summaries(cloud: Cloud, folders: Sequence[Path], *, edited: bool) -> list[DrillSummary]:
    """Of these folders, else of the cloud's latest results. Raises NinesError only for a folder that was named.

    `edited`: the cloud differs from its file.
    """
    if folders:
        return [_summary(cloud, read(folder), edited) for folder in folders]
    latest = state_root() / cloud.name / "results" / "latest"
    try:
        latest.lstat()
        evidence = read(latest)
    except FileNotFoundError:
        return []
    except (NinesError, OSError) as error:
        typer.echo(f"warning: cannot read the latest drill results: {error}", err=True)
        return [DrillSummary("Latest results", "unsure", "The evidence cannot be read")]
    return [_summary(cloud, evidence, edited)]


def _summary(cloud: Cloud, evidence: Evidence, edited: bool) -> DrillSummary:
    headline, campaign = document(evidence).headline, evidence.campaign
    started = campaign.started if campaign else next((drill.at for drill in evidence.drills), "")
    fidelity = [f"Host fidelity: {', '.join(evidence.fidelities)}."] if evidence.fidelities else []
    unfinished = ["The campaign has not ended."] if campaign and not evidence.end else []
    return DrillSummary(
        ("Campaign" if campaign else "Single drill") + (f" of {formatting.when(started)}" if started else ""),
        headline.tone,
        headline.title,
        [*headline.sentences, *fidelity, *unfinished],
        _caveat(cloud, evidence, edited),
        [_fault(kind, drills) for kind, drills in sorted(grouped(evidence.drills, lambda drill: drill.kind).items())],
    )


def _caveat(cloud: Cloud, evidence: Evidence, edited: bool) -> str:
    campaign = evidence.campaign
    if campaign and campaign.cloud != cloud.name:
        return f"Measured on another cloud: {campaign.cloud}."
    if campaign is None or campaign.spec is None:
        return "The evidence does not record its cloud file, so the design may have differed."
    drilled, current = (
        without_url_passwords(text).splitlines() for text in (campaign.spec, cloud.source.decode(errors="replace"))
    )
    return "The cloud file has changed since these drills." if edited or drilled != current else ""


def _fault(kind: str, drills: Sequence[Drill]) -> DrilledFault:
    results = ", ".join(f"{number} {label}" for label, number in Counter(map(formatting.status, drills)).items())
    worst = max((drill for drill in drills if drill.valid), key=_longest, default=None)
    return DrilledFault(kind, len(drills), results, formatting.worst(worst) if worst else "not measured")


def _longest(drill: Drill) -> tuple[bool, float]:
    """An outage whose end was not observed ranks above all others."""
    outages = [probe.outage for probe in drill.measured.probes] if drill.measured else []
    return max(((each.upper_s is None, each.upper_s or each.lower_s) for each in outages), default=(False, 0))
