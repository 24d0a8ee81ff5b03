"""A drill's report for a terminal: the affected probes first, and one line of verdict last. Pure."""

from __future__ import annotations

import io
import math
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from rich.console import Console
from rich.table import Table

from fournines.drills.budget_rule import REASONS
from fournines.drills.outages import Bounds
from fournines.model.budgets import label

if TYPE_CHECKING:
    from fournines.drills.report import ProbeReport, Report

_STYLES = {"met": "green", "missed": "red", "inconclusive": "yellow", None: "none"}
_WIDE = 106
"""From this width on, the table has room for the counts of requests."""
_SLOW_S = 1.0
"""A probe whose latency rose by more than this was affected, even if no request failed."""


def render(report: Report, width: int, color: bool) -> str:
    out = io.StringIO()
    console = Console(file=out, width=width, force_terminal=color, no_color=not color, highlight=False, emoji=False)
    where = f" of {report.target} ({', '.join(report.hosts)})" if report.hosts else ""
    console.print(f"drill {report.drill}{where}, fidelity: {report.fidelity}", markup=False)
    focus = f"; focus: {report.focus}" if report.focus else ""
    console.print(f"budgets: {', '.join(map(label, report.letters or (report.letter,)))}{focus}", markup=False)
    console.print(_table(report, wide=width >= _WIDE))
    for line in _remarks(report):
        console.print(line, markup=False)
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
    console.print(f"verdict: {_verdict(report)}", markup=False, soft_wrap=True, style="bold" if color else None)
    return "\n".join(line.rstrip() for line in out.getvalue().splitlines()) + "\n"


def so_far(probes: Sequence[ProbeReport]) -> Iterator[str]:
    """The outages before the heal, longest first. The audits and the report may still void them."""
    failed = [probe for probe in sorted(probes, key=by_impact) if probe.outages]
    yield from (f"{probe.name} {bounds(probe.failover)} s" for probe in failed)
    if len(failed) < len(probes):
        yield f"{len(probes) - len(failed)} of {len(probes)} probes had no failed request"


def by_impact(probe: ProbeReport) -> tuple[bool, bool, float, bool]:
    """A sort key: missed budgets, then failed requests, then slow ones, each longest first; then the focus."""
    affected = probe.outages or probe.latency_max_s > probe.request_s + _SLOW_S
    length = (probe.interruption.upper_s or math.inf) if affected else 0.0
    return (probe.verdict != "missed", not probe.outages, -length, probe.background)


def seconds(value: float | None, *, up: bool = False) -> str:
    """At most five characters. `up` rounds up, so that a printed upper bound is still one."""
    if value is None:
        return "?"
    digits = 2 if value < 99.9 else 1 if value < 999 else 0
    if up:
        value = math.ceil(round(value * 10**digits, 4)) / 10**digits
    return f"{value:.{digits}f}"


def bounds(duration: Bounds) -> str:
    return f"{seconds(duration.lower_s)}-{seconds(duration.upper_s, up=True)}"


def _table(report: Report, wide: bool) -> Table:
    table = Table(box=None, pad_edge=False, padding=(0, 2 if wide else 1, 0, 0))
    table.add_column("probe", no_wrap=True)
    counts = ("requests", "errors") if wide else ()
    for heading in (*counts, "outage", "fail-back", "latency", "res.", "budget", "bound"):
        table.add_column(heading, justify="right", no_wrap=True)
    table.add_column("verdict", no_wrap=True)
    for probe in sorted(report.probes, key=by_impact):
        verdict = "inconclusive" if report.void and probe.verdict else probe.verdict
        table.add_row(
            probe.name,
            *((str(probe.requests), str(probe.errors)) if wide else ()),
            bounds(probe.failover),
            bounds(probe.failback),
            seconds(probe.latency_max_s),
            seconds(probe.interval_s),
            "-" if probe.budget_s is None else f"{probe.budget_s:g}",
            "-" if probe.bound_s is None else seconds(probe.bound_s),
            f"[{_STYLES[verdict]}]{verdict or 'no budget'}[/]",
        )
    return table


def _remarks(report: Report) -> Iterator[str]:
    yield "Seconds. outage (until the heal), fail-back: lower-upper bound of the longest."
    yield "latency: the longest. res.: resolution. See nines explain budgets."
    for kind in sorted({kind for probe in report.probes for kind in probe.kinds}):
        yield f"failed, {kind}: {_each(report, lambda probe, kind=kind: probe.kinds.get(kind, 0))}"
    if flapping := _each(report, lambda probe: len(probe.outages) if len(probe.outages) > 1 else 0):
        yield f"more than one outage: {flapping}"
    if late := [probe.name for probe in report.probes if probe.bound_held is False]:
        yield f"longer than the configured timers allow: {', '.join(late)}"
    for reason, text in REASONS.items():
        if names := [probe.name for probe in report.probes if probe.reason == reason]:
            hint = "; try --focus" if not report.focus and reason in ("resolution", "deadline") else ""
            yield f"inconclusive ({text}{hint}): {', '.join(names)}"
    yield (
        f"prober: {report.noise.starts} requests on {report.connections} connections, "
        f"start lag p99 {report.noise.p99_s * 1000:.0f} ms, max {report.noise.max_s * 1000:.0f} ms"
    )


def _each(report: Report, count: Callable[[ProbeReport], int]) -> str:
    """The nonzero counts by probe, such as `token 3, read 2`."""
    return ", ".join(f"{probe.name} {number}" for probe in report.probes if (number := count(probe)))


def _verdict(report: Report) -> str:
    if failed := [audit.name for audit in report.audits if audit.verdict == "fail"]:
        return f"audit failed: {_first(failed)}"
    if report.void:
        return "void: the measurement is invalid, so no budget is judged"
    audits = "audits ok" if report.ok else "audits inconclusive"
    if missed := [probe.name for probe in sorted(report.probes, key=by_impact) if probe.verdict == "missed"]:
        return f"budget missed by {_first(missed)}; {audits}"
    scope = f" for {report.focus}" if report.focus else ""
    if report.verdict == "inconclusive":
        counts = Counter(probe.verdict for probe in report.probes if probe.verdict and not probe.background)
        return f"inconclusive{scope}: {counts['met']} of {counts.total()} budgets met, none missed; {audits}"
    return f"{'budgets met' if report.verdict else 'no budget'}{scope}; {audits}"


def _first(names: list[str]) -> str:
    return names[0] if len(names) == 1 else f"{names[0]} and {len(names) - 1} more"
