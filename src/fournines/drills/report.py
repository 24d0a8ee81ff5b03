"""A drill's report, as data (the `--json` contract) and as text."""

from __future__ import annotations

import io
import math
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Any, Literal

from rich.console import Console
from rich.table import Table

from fournines.clients.prober.samples import Noise, Sample
from fournines.clients.probes import Connections, Probe
from fournines.drills.audits import Verdict
from fournines.drills.bounds import Part, bound
from fournines.drills.outages import (
    INFREQUENT_S,
    Bounds,
    Outage,
    between,
    caused,
    mark_stalls,
    met,
    outages,
    union,
    worst,
)
from fournines.errors import DrillError
from fournines.model.budgets import budget
from fournines.model.columns import Letter
from fournines.model.timers import Timers

Phase = Literal["baseline", "fault", "failback"]


@dataclass(frozen=True, slots=True)
class Marks:
    """The times of the drill's actions, in seconds on the samples' clock. Each phase ends where the next begins."""

    inject: float
    injected: float
    """When the injection finished."""
    heal: float
    end: float
    since: float = -math.inf
    """Start of the last baseline attempt. Requests that ended earlier are ignored."""

    def spans(self) -> dict[Phase, tuple[float, float]]:
        return {
            "baseline": (-math.inf, self.inject),
            "fault": (self.inject, self.heal),
            "failback": (self.heal, math.inf),
        }


@dataclass(frozen=True, slots=True)
class PhaseReport:
    outage: Bounds
    """The worst outage."""
    union: Bounds
    """All outages together."""
    outages: int

    def as_json(self) -> dict[str, Any]:
        return {"outages": self.outages, "outage": self.outage.as_json(), "union": self.union.as_json()}


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeReport:
    """One probe's view of the whole drill."""

    name: str
    service: str
    requests: int
    errors: int
    """Bad requests, including `slow`."""
    slow: int
    """Requests that timed out."""
    outage: Bounds
    """The worst outage of the drill, which is compared with the budget."""
    budget_s: float | None
    bound_s: float | None
    """None: no timer bounds the outage, which may last until the heal."""
    interval_s: float
    """An outage shorter than this may be missed."""
    request_s: float
    """Median latency of the good requests in the baseline."""
    met: bool
    """Whether a request overlapped the failover. If not, the outage was not measured."""
    kinds: Mapping[str, int]
    outages: tuple[Outage, ...]
    phases: Mapping[Phase, PhaseReport]

    @property
    def budget_kept(self) -> bool | None:
        """Whether every outage's upper bound is within the budget. An open-ended outage can fail by its lower bound.

        None: unknown, not measured, or the fault class sets no limit.
        """
        if self.budget_s is None:
            return None
        lengths = [each.lower_s if each.upper_s is None else each.upper_s for each in self.outages]
        if any(length > self.budget_s for length in lengths):
            return False
        return True if self.met and self.outage.upper_s is not None else None

    @property
    def bound_held(self) -> bool | None:
        """Whether the fault phase's outage is within the timer bound. None: inconclusive, not measured, or no bound."""
        if self.bound_s is None or not self.met:
            return None
        return self.phases["fault"].outage.within(self.bound_s)

    def as_json(self, t0: float) -> dict[str, Any]:
        def at(time: float | None) -> float | None:
            return None if time is None else round(time - t0, 3)

        return {
            "name": self.name,
            "service": self.service,
            "requests": self.requests,
            "errors": self.errors,
            "outage": self.outage.as_json(),
            "budget_s": self.budget_s,
            "bound_s": None if self.bound_s is None else round(self.bound_s, 3),
            "slow": self.slow,
            "interval_s": self.interval_s,
            "request_s": round(self.request_s, 4),
            "met": self.met,
            "budget_kept": self.budget_kept,
            "bound_held": self.bound_held,
            "kinds": dict(self.kinds),
            "phases": {name: phase.as_json() for name, phase in self.phases.items()},
            "outages": [
                {
                    **Bounds(outage.lower_s, outage.upper_s).as_json(),
                    "first_bad": at(outage.first_bad),
                    "last_bad": at(outage.last_bad),
                    "bad": outage.bad,
                    "slow": outage.slow,
                }
                for outage in self.outages
            ],
        }


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """The result of a drill. Times in `as_json` count from the first intended start."""

    drill: str
    letter: Letter
    """The class of the fault as injected. A pair's class depends on its hosts."""
    target: str
    hosts: tuple[str, ...]
    fidelity: str
    connections: Connections
    """How the API clients connected. Guest probes always use fresh connections."""
    probes: tuple[ProbeReport, ...]
    audits: tuple[Verdict, ...]
    noise: Noise
    void: tuple[str, ...]
    """Reasons why the measurement is invalid. Empty when it is valid."""
    notes: tuple[str, ...]
    marks: Marks
    t0: float
    results: str
    """Folder of the evidence."""

    @property
    def ok(self) -> bool:
        """Every audit is ok and the measurement is valid."""
        return not self.void and all(audit.verdict == "ok" for audit in self.audits)

    @property
    def exit_code(self) -> int:
        """0 ok; 1 an audit is not ok; 7 (as DrillError) the measurement is void."""
        if self.void:
            return DrillError.exit_code
        return 0 if self.ok else 1

    def as_json(self) -> dict[str, Any]:
        return {
            "drill": self.drill,
            "target": self.target,
            "fidelity": self.fidelity,
            "probes": [probe.as_json(self.t0) for probe in self.probes],
            "audits": [audit.as_json() for audit in self.audits],
            "letter": self.letter,
            "hosts": list(self.hosts),
            "connections": self.connections,
            "void": list(self.void),
            "notes": list(self.notes),
            "times": {
                "since_s": round(max(self.marks.since - self.t0, 0), 3),
                "inject_s": round(self.marks.inject - self.t0, 3),
                "injected_s": round(self.marks.injected - self.t0, 3),
                "heal_s": round(self.marks.heal - self.t0, 3),
                "end_s": round(self.marks.end - self.t0, 3),
            },
            "noise": {
                "starts": self.noise.starts,
                "late_p99_s": round(self.noise.p99_s, 4),
                "late_max_s": round(self.noise.max_s, 4),
                "stalls": len(self.noise.stalls),
                "open_max": self.noise.open_max,
                "clock_s": round(self.noise.clock_s, 6),
                "cpu_s": self.noise.cpu_s,
            },
            "results": self.results,
        }

    def text(self, width: int = 80, color: bool = False) -> str:
        """The report for a terminal."""
        return _text(self, width, color)


def probe_report(
    probe: Probe,
    samples: Sequence[Sample],
    marks: Marks,
    letters: Collection[Letter],
    timers: Timers,
    lost: Collection[Part],
    interval_s: float,
    bounded: bool = True,
) -> ProbeReport:
    """Evaluate one probe's samples. Pure. `bounded`: timers end the outage, rather than the heal."""
    most = bound(timers, lost, probe, baseline_latency(samples, marks))
    return evaluate_samples(
        name=probe.name,
        service=probe.service,
        stall_s=probe.stall_s,
        samples=samples,
        marks=marks,
        interval_s=interval_s,
        budget_s=budget(letters, probe.columns),
        bound_s=most if bounded or not most else None,
    )


def baseline_latency(samples: Sequence[Sample], marks: Marks) -> float:
    """The median latency of the probe's good requests before the fault, or 0 without any."""
    found = [sample.latency for sample in samples if sample.ok and sample.end < marks.inject]
    return median(found) if found else 0.0


def evaluate_samples(
    *,
    name: str,
    service: str,
    stall_s: float | None,
    samples: Sequence[Sample],
    marks: Marks,
    interval_s: float,
    budget_s: float | None,
    bound_s: float | None,
) -> ProbeReport:
    """Evaluate one probe's samples against its budget and bound. Pure, and needs only a drill's evidence.

    `stall_s`: see `Probe.stall_s`.
    """
    samples = [sample for sample in samples if sample.end > marks.since]
    request_s = baseline_latency(samples, marks)
    found = caused(outages(samples if stall_s is None else mark_stalls(samples, stall_s), request_s), marks.inject)
    phases: dict[Phase, PhaseReport] = {}
    for phase, (start, end) in marks.spans().items():
        here = between(found, start, end)
        phases[phase] = PhaseReport(worst(here), union(here), len(here))
    bad = [sample for sample in samples if not sample.ok]
    # With a bound of 0 there is no failover to miss, and a probe that saw an outage has overlapped it.
    over = marks.heal if bound_s is None else marks.inject + bound_s - request_s
    sampled = interval_s <= INFREQUENT_S or bound_s == 0 or bool(found) or met(samples, marks.inject, over)
    return ProbeReport(
        name=name,
        service=service,
        requests=len(samples),
        errors=len(bad),
        slow=sum(sample.slow for sample in bad),
        outage=worst(found),
        budget_s=budget_s,
        bound_s=bound_s,
        interval_s=interval_s,
        request_s=request_s,
        met=sampled,
        kinds=Counter(sample.error or "?" for sample in bad),
        outages=tuple(found),
        phases=phases,
    )


def void_reasons(
    probes: Sequence[ProbeReport],
    samples: Sequence[Sample],
    noise: Noise,
    stall_limit_s: float,
    marks: Marks,
    floors: Mapping[str, float],
) -> list[str]:
    """The reasons why the measurement is void. Pure. `floors`: each probe's `bounds.floor`, 0 if it has none.

    Uses responses rather than outages: a request with a long deadline may outlast a failover and still be good.
    """
    reasons = noise.void(stall_limit_s)
    for probe in probes:
        numbers = sorted(sample.seq for sample in samples if sample.probe == probe.name)
        if not numbers:
            reasons.append(f"{probe.name}: no requests were sent")
        elif numbers != list(range(len(numbers))):
            reasons.append(f"{probe.name}: samples are missing")
        floor_s = floors.get(probe.name, 0.0)
        earliest = marks.inject + floor_s
        # A host that receives nothing more may still answer the requests that it already had.
        sampled = [one for one in samples if one.probe == probe.name and one.start > marks.injected]
        early = [one.end for one in sampled if one.ok and one.end < earliest]
        if early:
            reasons.append(
                f"{probe.name}: answered {early[0] - marks.inject:.2f} s after the fault, but failover takes at least "
                f"{floor_s:.2f} s: the fault had no effect, or a clock is wrong"
            )
    return reasons


def _seconds(value: float | None) -> str:
    """At most five characters up to a quarter of an hour: the table must stay narrow in the worst case."""
    return "?" if value is None else f"{value:.{2 if value < 99.9 else 1}f}"


def _bounds(outage: Bounds) -> str:
    return f"{_seconds(outage.lower_s)} - {_seconds(outage.upper_s)}"


def _each(report: Report, count: Callable[[ProbeReport], int]) -> str:
    """The nonzero counts by probe, such as `token 3, read 2`."""
    return ", ".join(f"{probe.name} {number}" for probe in report.probes if (number := count(probe)))


def _text(report: Report, width: int, color: bool) -> str:
    out = io.StringIO()
    console = Console(file=out, width=width, force_terminal=color, no_color=not color, highlight=False, emoji=False)
    where = f" of {report.target} ({', '.join(report.hosts)})" if report.hosts else ""
    console.print(f"drill {report.drill}{where}, fidelity: {report.fidelity}", markup=False)
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0))
    table.add_column("probe", no_wrap=True)
    for heading in ("requests", "errors", "outage s", "fail-back s", "budget", "bound"):
        table.add_column(heading, justify="right", no_wrap=True)
    for probe in report.probes:
        style = {True: "green", False: "red", None: "yellow"}[probe.budget_kept]
        table.add_row(
            probe.name,
            str(probe.requests),
            str(probe.errors),
            f"[{style}]{_bounds(probe.outage) if probe.met else 'not sampled'}[/]",
            _bounds(probe.phases["failback"].outage),
            "-" if probe.budget_s is None else f"{probe.budget_s:g}",
            "-" if probe.bound_s is None else f"{probe.bound_s:.2f}",
        )
    console.print(table)
    kinds = sorted({kind for probe in report.probes for kind in probe.kinds})
    for kind in kinds:
        console.print(f"{kind}: {_each(report, lambda probe, kind=kind: probe.kinds.get(kind, 0))}", markup=False)
    if flapping := _each(report, lambda probe: len(probe.outages) if len(probe.outages) > 1 else 0):
        console.print(f"more than one outage: {flapping}", markup=False)
    if any(probe.bound_held is False for probe in report.probes):
        late = ", ".join(probe.name for probe in report.probes if probe.bound_held is False)
        console.print(f"longer than the configured timers allow: {late}", markup=False)
    intervals = sorted({probe.interval_s for probe in report.probes})
    shortest = "; ".join(
        f"{interval:.3g} s {', '.join(probe.name for probe in report.probes if probe.interval_s == interval)}"
        for interval in intervals
    )
    console.print(
        f"outage: lower - upper bound of the worst one. Resolution: {shortest}.\n"
        f"prober: {report.noise.starts} requests on {report.connections} connections, "
        f"start lag p99 {report.noise.p99_s * 1000:.0f} ms, max {report.noise.max_s * 1000:.0f} ms",
        markup=False,
    )
    audits = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), show_header=False)
    for audit in report.audits:
        style = {"ok": "green", "fail": "red", "unknown": "yellow"}[audit.verdict]
        audits.add_row("audit", audit.name, f"[{style}]{audit.verdict}[/]", audit.detail.replace("[", r"\["))
    console.print(audits)
    for note in report.notes:
        console.print(f"note: {note}", markup=False)
    for reason in report.void:
        console.print(f"VOID: {reason}", markup=False)
    console.print(f"evidence: {report.results}", markup=False, soft_wrap=True)
    return "\n".join(line.rstrip() for line in out.getvalue().splitlines()) + "\n"
