"""Writes evidence folders like those of drills and campaigns, with the real probes, timers and report code."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fournines.clients.prober.samples import Noise, Sample
from fournines.clients.probes import Connections
from fournines.clients.probes import catalogue as probes
from fournines.design.predict.visible import VISIBLE
from fournines.drills.audits import Verdict
from fournines.drills.bounds import Part
from fournines.drills.faults import catalogue as faults
from fournines.drills.report import Marks, Report, probe_report
from fournines.drills.results import Results
from fournines.model.timers import LAB

SPEC = Path(__file__).parents[3] / "clouds/lab.yaml"
TITLES = {each.name: each.title for each in VISIBLE}
Down = Mapping[str, Sequence[tuple[float, float]]]
"""Probe -> its outages, in seconds from the fault."""

LOST: frozenset[Part] = frozenset({"vip", "writer", "member"})
BEFORE_S, AFTER_S, HEAL_S = 8.0, 40.0, 20.0
GOOD = (Verdict("one-vip-holder", "ok", "c2 carries it"), Verdict("acknowledged-writes", "ok", "all 12"))


@dataclass(frozen=True, kw_only=True)
class FakeDrill:
    """The parameters of a simulated drill."""

    fault: str = "power-loss"
    target: str = "vip"
    hosts: tuple[str, ...] = ("c1",)
    probes: tuple[str, ...] = ("token", "read", "write")
    down: Down = field(default_factory=dict[str, Sequence[tuple[float, float]]])
    audits: tuple[Verdict, ...] = GOOD
    void: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    error: str = "deadline"
    connections: Connections = "fresh"
    clock: float = 1000.0
    """The monotonic time of the first request."""


def samples(drill: FakeDrill) -> list[Sample]:
    """Open loop, as the prober writes them."""
    found: list[Sample] = []
    for name in drill.probes:
        probe = probes()[name]
        for seq in range(int((BEFORE_S + AFTER_S) / probe.interval_s)):
            at = seq * probe.interval_s - BEFORE_S
            out = any(low <= at < high for low, high in drill.down.get(name, ()))
            start = drill.clock + BEFORE_S + at
            took = probe.deadline_s if out else 0.03
            found.append(
                Sample(
                    probe=name,
                    seq=seq,
                    intended=start,
                    start=start + 0.001,
                    end=start + took,
                    ok=not out,
                    error=drill.error if out else None,
                )
            )
    return sorted(found, key=lambda one: (one.end, one.probe))


def marks(drill: FakeDrill) -> Marks:
    inject = drill.clock + BEFORE_S
    return Marks(inject, inject + 0.4, inject + HEAL_S, inject + AFTER_S)


def write_drill(folder: Path, drill: FakeDrill) -> Report:
    """samples.jsonl, faults.jsonl and report.json."""
    folder.mkdir(parents=True, exist_ok=True)
    requests, at = samples(drill), marks(drill)
    (folder / "samples.jsonl").write_text("".join(one.as_line() + "\n" for one in requests))
    fault = faults()[drill.fault]
    done = {"inject": at.inject, "injected": at.injected, "heal": at.heal, "healthy": at.heal + 9.0, "stop": at.end}
    write_lines(
        folder / "faults.jsonl",
        [{"time": time, "utc": "2026-11-22T04:50:08.000+00:00", "what": what} for what, time in done.items()],
    )
    lost = LOST if fault.silences else frozenset[Part]()
    report = Report(
        letter=fault.letter,
        drill=drill.fault,
        target=drill.target,
        hosts=drill.hosts,
        fidelity="container",
        connections=drill.connections,
        probes=tuple(
            probe_report(
                probes()[name],
                [one for one in requests if one.probe == name],
                at,
                {fault.letter},
                LAB,
                lost,
                probes()[name].interval_s,
            )
            for name in drill.probes
        ),
        audits=drill.audits,
        noise=Noise.of(requests),
        void=drill.void,
        notes=drill.notes,
        marks=at,
        t0=drill.clock,
        results=str(folder),
    )
    Results(folder).write_report(report.as_json())
    return report


def write_lines(path: Path, lines: Sequence[Mapping[str, Any]]) -> None:
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))


def write_plan(folder: Path, number: int, drill: FakeDrill, report: Report | None = None) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    predicted = {
        probe.name: {
            "bound_s": probe.bound_s,
            "budget_s": probe.budget_s,
            "column": probes()[probe.name].column,
            "service": probe.service,
        }
        for probe in (report.probes if report else ())
        if probe.bound_s
    }
    plan = {
        "number": number,
        "fault": drill.fault,
        "letter": faults()[drill.fault].letter,
        "target": drill.target,
        "speed": 1.0,
        "hold_s": 10.0,
        "at": f"2026-11-22T04:{number % 60:02d}:00Z",
        "hosts": drill.hosts,
        "roles": ["control"],
        "predicted": predicted,
    }
    (folder / "plan.json").write_text(json.dumps(plan))


def write_campaign(root: Path, drills: Sequence[FakeDrill | str], **changed: Any) -> Path:
    """A string stands for an unfinished drill with that error. An empty string writes only the plan."""
    for number, drill in enumerate(drills, 1):
        name = "power-loss" if isinstance(drill, str) else drill.fault
        folder = root / "drills" / f"{number:04d}-{name}"
        if isinstance(drill, str):
            write_plan(folder, number, FakeDrill())
            if drill:
                error = {"message": drill, "kind": "DrillError", "at": "2026-11-22T05:00:00Z"}
                (folder / "error.json").write_text(json.dumps(error))
        else:
            write_plan(folder, number, drill, write_drill(folder, drill))
    campaign = {
        "format": 1,
        "cloud": "lab",
        "fidelity": "container",
        "sla": 0.9999,
        "seed": 7,
        "started": "2026-11-22T04:50:00Z",
        "asked": {"drills": len(drills), "seconds": None, "faults": ["power-loss"]},
        "configuration": "0" * 64,
        "nines": "0.1.0",
        "versions": {"c1": {"mariadb-server": "1:11.8"}, "c2": {"mariadb-server": "1:11.8"}},
        "spec": SPEC.read_text(),
        "predicted": {
            "services": [
                {
                    "name": name,
                    "availability": 0.99997,
                    "downtime_minutes_per_year": 15.8,
                    "p_sla_met": 0.95,
                    "causes": [{"what": "all hosts at once", "minutes_per_year": 7.2, "fix": None}],
                }
                for name in ("token", "s3")
            ]
        },
    }
    root.mkdir(parents=True, exist_ok=True)
    (root / "campaign.json").write_text(json.dumps(campaign | changed))
    return root
