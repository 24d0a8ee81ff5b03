"""The content of a report. `as_json` is the output of `nines report --json` (docs/reference/json.md)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from fournines.drills.evidence import Drill, Evidence
from fournines.drills.outages import Bounds, Outage
from fournines.drills.report import ProbeReport
from fournines.model.budgets import NAMES, letter_of
from fournines.report.checks import Check, checks
from fournines.report.classes import FaultClass, classes
from fournines.report.forecast import Calibration, calibration
from fournines.report.posterior.cuts import Covered
from fournines.report.posterior.posterior import Posterior
from fournines.report.posterior.services import Service
from fournines.report.verdict import Headline, ServiceVerdict, headline, services
from fournines.report.weak import Weakness, weaknesses

FORMAT = 1
MAX_CUT_SETS = 20
_CAMPAIGN_KEYS = {"sla", "started", "seed", "nines", "configuration", "asked", "versions"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Document:
    evidence: Evidence
    headline: Headline
    services: tuple[ServiceVerdict, ...]
    classes: tuple[FaultClass, ...]
    calibration: Calibration
    checks: tuple[Check, ...]
    weak: tuple[Weakness, ...]
    year: Posterior | None
    """None if no yearly statistics were computed."""

    @property
    def violated(self) -> bool:
        """An audit failed, which fails the report regardless of outages."""
        return any(check.fail for check in self.checks)

    @property
    def cuts(self) -> Sequence[Covered]:
        """The most likely minimal cut sets."""
        return self.year.cuts[:MAX_CUT_SETS] if self.year else ()

    def as_json(self) -> dict[str, Any]:
        evidence, campaign = self.evidence, self.evidence.campaign
        return {
            "format": FORMAT,
            "cloud": campaign.cloud if campaign else None,
            "fidelity": list(evidence.fidelities),
            "connections": list(evidence.connections),
            "campaign": campaign.model_dump(mode="json", include=_CAMPAIGN_KEYS) if campaign else None,
            "end": evidence.end.model_dump(mode="json") if evidence.end else None,
            "verdict": {
                "tone": self.headline.tone,
                "title": self.headline.title,
                "sentences": list(self.headline.sentences),
            },
            "standing": dict(sorted(Counter(drill.status for drill in evidence.drills).items())),
            "services": [_service(each) for each in self.services],
            "classes": [_class(each) for each in self.classes],
            "calibration": {
                "held": self.calibration.count(True),
                "longer": self.calibration.count(False),
                "cannot_tell": self.calibration.count(None),
                "median_ratio": _round(self.calibration.ratio),
                "points": [
                    {
                        "drill": point.drill,
                        "probe": point.probe,
                        "predicted_s": _round(point.predicted_s),
                        **Bounds(point.lower_s, point.upper_s).as_json(),
                    }
                    for point in self.calibration.points
                ],
            },
            "checks": [
                {
                    "name": check.name,
                    "ok": check.ok,
                    "fail": check.fail,
                    "unknown": check.unknown,
                    "told": [{"drill": n, "verdict": outcome, "detail": text} for n, outcome, text in check.details],
                }
                for check in self.checks
            ],
            "weak": [{"what": each.what, "why": each.why} for each in self.weak],
            "year": {
                "services": [_slo(each) for each in self.year.services],
                "cuts": [_cut(each) for each in self.cuts],
            }
            if self.year
            else None,
            "drills": [_drill(each) for each in evidence.drills],
            "evidence": {"sha256": evidence.digest, "files": evidence.files, "requests": evidence.requests},
        }


def document(evidence: Evidence, year: Posterior | None = None) -> Document:
    found = services(evidence)
    fit = calibration(evidence.drills)
    return Document(
        evidence=evidence,
        headline=headline(evidence, found),
        services=found,
        classes=classes(evidence.drills),
        calibration=fit,
        checks=checks(evidence.drills),
        weak=weaknesses(evidence, found, fit),
        year=year,
    )


def _round(value: float | None) -> float | None:
    return None if value is None else round(value, 3)


def _service(each: ServiceVerdict) -> dict[str, Any]:
    return {
        "name": each.name,
        "title": each.title,
        "state": each.state,
        "probes": list(each.probes),
        "drills": each.drills,
        "kept": each.kept,
        "over": each.over,
        "unknown": each.unknown,
        "worst": each.worst.as_json(),
        "worst_drill": each.worst_drill,
        "predicted": each.predicted.model_dump(mode="json", exclude={"causes", "name"}) if each.predicted else None,
    }


_YEAR_NAMES = {
    "token": "a token",
    "api-read": "reading by the APIs",
    "api-write": "changing by the APIs",
    "create-guest": "creating a guest",
    "attach-volume": "attaching a volume",
    "volume-io": "reading and writing volumes",
    "floating-ip": "guests by floating IP",
    "dhcp": "guests' addresses by DHCP",
    "image-download": "downloading an image",
    "s3": "objects by S3",
    "dashboard": "the dashboard",
    "guest": "one guest",
}
"""The released values of `year.services[].name`, by which programs find a service. Titles may be reworded."""


def _slo(service: Service) -> dict[str, Any]:
    return {
        "name": _YEAR_NAMES.get(service.name, service.name),
        "title": service.title,
        "p_sla_met": service.met.mean,
        "interval_95": [service.met.low, service.met.high],
        "own": {"p_sla_met": service.own_met.mean, "interval_95": [service.own_met.low, service.own_met.high]},
        "p_if_nothing_were_drilled": service.met_assumed,
        "weakest": service.influences[0].name if service.influences else "",
    }


def _cut(cut: Covered) -> dict[str, Any]:
    return {
        "parts": list(cut.parts),
        "probability": cut.probability,
        "services": list(cut.services),
        "drills": list(cut.drills),
        "alike": list(cut.alike),
    }


def _class(each: FaultClass) -> dict[str, Any]:
    return {
        "letter": each.letter,
        "name": NAMES[known] if (known := letter_of(each.letter)) else None,
        "title": each.title,
        "drills": each.drills,
        "faults": dict(each.faults),
        "probes": [
            {
                "name": probe.name,
                "drills": len(probe.values),
                "seen": probe.seen,
                "over": probe.over,
                "median_s": _round(probe.median),
                "p95_s": _round(probe.p95),
                "worst_s": _round(probe.worst),
                "budget_s": list(probe.budgets) if probe.budgets else None,
                "bound_s": list(probe.bounds) if probe.bounds else None,
                "median_to_bound": _round(probe.ratio),
            }
            for probe in each.probes
        ],
    }


def _drill(each: Drill) -> dict[str, Any]:
    found = each.measured
    data: dict[str, Any] = {
        "number": each.number,
        "fault": each.fault,
        "class": each.letter,
        "target": each.target,
        "hosts": list(each.hosts),
        "at": each.at,
        "standing": each.status,
        "why": each.why,
    }
    if found is None:
        return data
    return data | {
        "begin_s": _round(found.begin_s),
        "heal_s": _round(found.heal_s),
        "healthy_s": _round(found.healthy_s),
        "end_s": _round(found.end_s),
        "void": list(found.void),
        "notes": list(found.notes),
        "differs": list(found.differs),
        "checks": [audit.as_json() for audit in found.audits],
        "probes": [_probe(probe, each) for probe in found.probes],
    }


def _probe(probe: ProbeReport, drill: Drill) -> dict[str, Any]:
    return {
        "name": probe.name,
        "column": drill.columns.get(probe.name),
        "requests": probe.requests,
        "errors": probe.errors,
        "outage": probe.outage.as_json(),
        **probe.verdict_as_json(),
        "met": probe.met,
        "budget_s": probe.budget_s,
        "budget_kept": probe.budget_kept,
        "bound_s": probe.bound_s,
        "bound_held": probe.bound_held,
        "predicted_s": drill.forecasts.get(probe.name),
        "outages": [_outage(each) for each in probe.outages],
    }


def _outage(outage: Outage) -> dict[str, Any]:
    return {
        **Bounds(outage.lower_s, outage.upper_s).as_json(),
        "first_bad_s": _round(outage.first_bad),
        "last_bad_s": _round(outage.last_bad),
        "bad": outage.bad,
        "slow": outage.slow,
    }
