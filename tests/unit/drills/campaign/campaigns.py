"""Test fixtures for campaigns: a lab's kinds of faults, and a fake drill that only writes a report."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from fournines.drills.campaign.choice import Choice, Planned
from fournines.drills.campaign.folder import DrillFolder, Folder
from fournines.drills.campaign.kinds import Kind
from fournines.model.timers import LAB

KINDS = (
    Kind("null", ("none",)),
    Kind("osd-kill", (), ("s1", "s2", "s3")),
    Kind("power-loss", ("vip", "writer"), ("c1", "c2", "c3")),
    Kind("two-storage-hosts", (), ("s1", "s2", "s3"), 2),
)


def header(seed: int = 7) -> dict[str, Any]:
    return {
        "cloud": "lab",
        "fidelity": "container",
        "sla": 0.9999,
        "seed": seed,
        "kinds": [kind.as_json() for kind in KINDS],
        "not_possible": [],
    }


def started(results: Path, seed: int = 7) -> Folder:
    return Folder.new(results, header(seed))


def choice(seed: int = 7) -> Choice:
    return Choice(seed, KINDS, LAB)


def report(verdict: str = "ok", void: str = "", upper: float | None = 2.5, budget: float | None = 15) -> dict[str, Any]:
    probe = {
        "name": "token",
        "service": "keystone",
        "outage": {"lower_s": 1.0, "upper_s": upper},
        "budget_s": budget,
        "budget_kept": None if upper is None or budget is None else upper <= budget,
        "bound_s": 6.0,
        "interval_s": 0.5,
        "outages": [],
        "phases": {},
    }
    audits = [{"name": "recovered", "verdict": "ok", "detail": "healthy"}]
    audits.append({"name": "one-vip-holder", "verdict": verdict, "detail": "c1 and c2"})
    return {
        "drill": "power-loss",
        "target": "vip",
        "hosts": ["c1"],
        "fidelity": "container",
        "probes": [probe],
        "audits": audits,
        "void": [void] if void else [],
        "notes": [],
        "times": {"inject_s": 8.0, "injected_s": 8.1, "heal_s": 30.0, "end_s": 40.0},
        "noise": {"starts": 80, "late_p99_s": 0.0, "late_max_s": 0.0},
    }


def write_report(drill: DrillFolder, data: dict[str, Any]) -> None:
    drill.results.write_report(data)


def passing_drill(planned: Planned, drill: DrillFolder) -> None:
    assert json.loads((drill.path / "plan.json").read_text())["number"] == planned.number
    write_report(drill, report())
