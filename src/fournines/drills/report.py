"""A drill's report, as data: the `--json` contract."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Any, Literal

from fournines.clients.prober.samples import Noise, Sample
from fournines.clients.probes import Connections, Probe
from fournines.drills.audits import Verdict
from fournines.drills.bounds import Part, bound
from fournines.drills.budget_rule import BudgetVerdict, Reason, combined, judge
from fournines.drills.focus import in_background
from fournines.drills.interruptions import interruptions, longest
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
from fournines.drills.report_text import render
from fournines.errors import DrillError
from fournines.model.budgets import NAMES, budget
from fournines.model.columns import Letter, OwnBudgets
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
    """The worst outage of the drill, in any phase. Zero if no request was bad."""
    failover: Bounds
    """The longest time without service until the heal, including what the samples cannot rule out."""
    failback: Bounds
    """The same after the heal."""
    latency_max_s: float
    """The longest wait of any request that ended after the fault."""
    deadline_s: float | None
    """None: not recorded."""
    background: bool
    """The drill's focus was on other probes."""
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
    def interruption(self) -> Bounds:
        """The longer of `failover` and `failback`, which is compared with the budget."""
        return longest((self.failover, self.failback))

    @property
    def verdict(self) -> BudgetVerdict | None:
        """None: the fault class sets no limit."""
        return self._judged()[0]

    @property
    def reason(self) -> Reason | None:
        """Why the verdict is inconclusive."""
        return self._judged()[1]

    def _judged(self) -> tuple[BudgetVerdict | None, Reason | None]:
        if self.budget_s is None:
            return None, None
        return judge(
            self.budget_s,
            self.interruption,
            failed=bool(self.outages),
            sampled=self.met,
            latency_s=self.latency_max_s,
            deadline_s=self.deadline_s,
        )

    @property
    def budget_kept(self) -> bool | None:
        """True: met. False: missed. None: inconclusive, or no budget."""
        return None if self.verdict in (None, "inconclusive") else self.verdict == "met"

    def verdict_as_json(self) -> dict[str, Any]:
        """The verdict, and the figures that it follows from."""
        return {
            "verdict": self.verdict,
            "reason": self.reason,
            "interruption": self.interruption.as_json(),
            "failover": self.failover.as_json(),
            "failback": self.failback.as_json(),
            "latency_max_s": round(self.latency_max_s, 3),
            "interval_s": self.interval_s,
            "deadline_s": self.deadline_s,
        }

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
            **self.verdict_as_json(),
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
    letters: tuple[Letter, ...] = ()
    """All classes whose budgets apply: a silenced host adds those of its roles."""
    focus: str | None = None
    """The service or probe of `--focus`."""

    @property
    def verdict(self) -> BudgetVerdict | None:
        """The verdict on all budgets. Outside the focus only a miss counts. None: no budget applies."""
        if self.void:
            return "inconclusive"
        return combined([one.verdict for one in self.probes if not one.background or one.verdict == "missed"])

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
            "classes": [NAMES[letter] for letter in self.letters or (self.letter,)],
            "focus": self.focus,
            "budget_verdict": self.verdict,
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
        return render(self, width, color)


def probe_report(
    probe: Probe,
    samples: Sequence[Sample],
    marks: Marks,
    letters: Collection[Letter],
    timers: Timers,
    lost: Collection[Part],
    interval_s: float,
    bounded: bool = True,
    *,
    budgets: OwnBudgets | None = None,
    guests: int = 1,
    deadline_s: float | None = None,
    focus: str | None = None,
) -> ProbeReport:
    """Evaluate one probe's samples. Pure. `bounded`: timers end the outage, rather than the heal."""
    most = bound(timers, lost, probe, baseline_latency(samples, marks), guests)
    return evaluate_samples(
        name=probe.name,
        service=probe.service,
        stall_s=probe.stall_s,
        samples=samples,
        marks=marks,
        interval_s=interval_s,
        budget_s=budget(letters, probe.columns, budgets),
        deadline_s=deadline_s or probe.deadline_s,
        focus=focus,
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
    deadline_s: float | None = None,
    focus: str | None = None,
) -> ProbeReport:
    """Evaluate one probe's samples against its budget and bound. Pure, and needs only a drill's evidence.

    `stall_s`: see `Probe.stall_s`.
    """
    samples = [sample for sample in samples if sample.end > marks.since]
    request_s = baseline_latency(samples, marks)
    marked = samples if stall_s is None else mark_stalls(samples, stall_s)
    found = caused(outages(marked, request_s), marks.inject)
    failover, failback = interruptions(marked, found, marks.inject, marks.heal, marks.end)
    phases: dict[Phase, PhaseReport] = {}
    for phase, (start, end) in marks.spans().items():
        here = between(found, start, end)
        phases[phase] = PhaseReport(worst(here), union(here), len(here))
    bad = [sample for sample in samples if not sample.ok]
    # With a bound of 0 there is no failover to miss, and a probe that saw an outage has overlapped it.
    over = marks.heal if bound_s is None else marks.inject + bound_s - request_s
    background = in_background(name, service, focus)
    frequent = interval_s <= INFREQUENT_S and not background
    sampled = frequent or bound_s == 0 or bool(found) or met(samples, marks.inject, over)
    return ProbeReport(
        name=name,
        service=service,
        requests=len(samples),
        errors=len(bad),
        slow=sum(sample.slow for sample in bad),
        outage=worst(found),
        failover=failover,
        failback=failback,
        latency_max_s=max((sample.waited for sample in samples if sample.end > marks.inject), default=0.0),
        deadline_s=deadline_s,
        background=background,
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
