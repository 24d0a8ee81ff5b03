"""Renders a document as one self-contained HTML page: inline CSS and SVG, no scripts, no external URLs.

Everything from the evidence is escaped, since audit details contain daemon output.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial
from typing import get_args

from markupsafe import Markup

from fournines import __version__
from fournines.drills import report_text
from fournines.drills.budget_rule import REASONS
from fournines.drills.evidence import Drill, DrillStatus, Measured
from fournines.drills.report import ProbeReport
from fournines.model import budgets
from fournines.report import formatting
from fournines.report.document import Document
from fournines.report.draw import lanes, scatter, strips
from fournines.report.draw.keys import key
from fournines.services.render import environment

MAX_EXPANDED = 8
"""At most this many drills are expanded, except that every drill with a failed audit is."""


def page(report: Document) -> str:
    """Deterministic: the same document gives the same HTML."""
    drills = report.evidence.drills
    statuses = Counter(drill.status for drill in drills)
    campaign = report.evidence.campaign
    return (
        environment(html=True)
        .get_template("report.html")
        .render(
            report=report,
            version=__version__,
            fmt=formatting,
            counted=sum(drill.valid for drill in drills),
            excluded=_excluded(drills),
            predicted=any(each.predicted for each in report.services),
            whole=any(each.predicted and each.predicted.own for each in report.services),
            legend=[
                (kind, formatting.STATUS_LABELS[kind], statuses[kind])
                for kind in get_args(DrillStatus)
                if statuses[kind]
            ],
            expanded=_expanded(drills),
            versions=_versions(campaign.versions) if campaign else (),
            class_label=budgets.label,
            reasons=REASONS,
            by_impact=partial(sorted, key=report_text.by_impact),
            key=key,
            lane=_lane,
            combined_lane=_combined_lane,
            operation_lane=lanes.operation_lane,
            axis=lanes.axis,
            strip=strips.strip,
            ruler=strips.ruler,
            scatter=scatter.scatter,
        )
    )


def _lane(found: Measured, probe: ProbeReport, out: str) -> Markup:
    times = f", {formatting.count(len(probe.outages), 'outage')}" if len(probe.outages) > 1 else ""
    since = f", first {formatting.plain(probe.outages[0].first_bad)} s after the fault" if probe.outages else ""
    label = f"{probe.name}: outage {out}{' s' if probe.met else ''}{times}{since}"
    return lanes.lane(found, probe.outages, label)


def _combined_lane(found: Measured) -> Markup:
    """All probes in one lane."""
    every = [outage for probe in found.probes for outage in probe.outages]
    out = sum(bool(probe.outages) for probe in found.probes)
    return lanes.lane(found, every, f"{out} of {formatting.count(len(found.probes), 'probe')} had an outage")


def _excluded(drills: Sequence[Drill]) -> list[str]:
    """The drills that are not counted, by reason: `2 void`, `1 unfinished`."""
    counts = {
        "void": sum(drill.measured is not None and not drill.valid for drill in drills),
        "unfinished": sum(drill.status == "unfinished" for drill in drills),
        "broken": sum(drill.status == "broken" for drill in drills),
    }
    return [f"{number} {name}" for name, number in counts.items() if number]


def _expanded(drills: Sequence[Drill]) -> frozenset[int]:
    """The indexes of the expanded drills: all with a failed audit, then others, worst status first."""
    order = get_args(DrillStatus)
    ranked = sorted((order.index(drill.status), index) for index, drill in enumerate(drills) if drill.measured)
    failed = {index for _, index in ranked if drills[index].status == "failed"}
    return frozenset(failed | {index for _, index in ranked[:MAX_EXPANDED]})


def _versions(hosts: Mapping[str, Mapping[str, str]]) -> list[tuple[str, str, str]]:
    """(package, version, hosts with that version)"""
    found: dict[tuple[str, str], list[str]] = {}
    for host, packages in sorted(hosts.items()):
        for package, version in packages.items():
            found.setdefault((package, version), []).append(host)
    return [(package, version, ", ".join(names)) for (package, version), names in sorted(found.items())]
