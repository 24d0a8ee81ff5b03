"""A campaign's terminal output: a line for each drill, and the summary. Pure."""

from __future__ import annotations

import io
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from typing import get_args

from rich.console import Console
from rich.table import Table

from fournines.drills.campaign.outcome import Outcome, Result, Worst
from fournines.drills.campaign.run import Ending
from fournines.drills.campaign.tally import tallies
from fournines.drills.evidence.files import ImpossibleFile

WIDTH = 80
_RESULTS: tuple[Result, ...] = get_args(Result)


def heading() -> str:
    """The column headings for `line`."""
    return _aligned(f"{'no.':>4} {'result':<7} {'time':>5} fault and target", "worst outage/budget s  audits ok")


def line(outcome: Outcome) -> str:
    """One drill. Further lines give the reason for a result other than ok, and the probes over budget: the longest
    outage may be within its budget while a shorter one is not."""
    left = f"{outcome.number:>4} {outcome.result:<7} {outcome.seconds:>4.0f}s {outcome.fault} {outcome.target}"
    right = ""
    if outcome.worst:
        audits = sum(outcome.audits.values())
        right = f"{outcome.worst.probe} {_outage(outcome.worst)}  {outcome.audits.get('ok', 0)}/{audits}"
    lines = [_aligned(left, right)]
    over = f"over budget: {', '.join(outcome.over)}" if outcome.over and outcome.measured else ""
    for text in (outcome.why, over):
        lines += textwrap.wrap(text, WIDTH, initial_indent=" " * 5, subsequent_indent=" " * 5)
    return "\n".join(lines)


def table(outcomes: Sequence[Outcome]) -> str:
    """One row for each kind of fault."""
    out = io.StringIO()
    console = Console(file=out, width=WIDTH, no_color=True, highlight=False, emoji=False)
    grid = Table(box=None, pad_edge=False, padding=(0, 1, 0, 0))
    found = tallies(outcomes)
    results = [result for result in _RESULTS if result == "ok" or any(each.results.get(result) for each in found)]
    # Long fault names wrap when the table is too wide.
    grid.add_column("fault")
    for title in ("runs", *results, "worst s", "p95 s", "budget"):
        grid.add_column(title, justify="right", no_wrap=True)
    for each in found:
        worst = each.worst
        grid.add_row(
            each.fault,
            str(each.runs),
            *(str(each.results.get(result) or "-") for result in results),
            _seconds(worst.upper_s) if worst else "-",
            _seconds(each.p95_s) if worst else "-",
            _budget(worst) if worst else "-",
        )
    console.print(grid)
    return "\n".join(row.rstrip() for row in out.getvalue().splitlines())


def summary(outcomes: Sequence[Outcome], skipped: Iterable[ImpossibleFile], ending: Ending, folder: str) -> str:
    """The table, followed by budget overruns, skipped faults and how the campaign ended."""
    lines = [table(outcomes), "worst, p95: upper bound of each drill's longest outage; budget: of the worst"]
    for each in outcomes:
        if each.over and each.measured:
            lines += textwrap.wrap(f"over budget in drill {each.number}: {', '.join(each.over)}", WIDTH)
    lines += _not_possible(skipped)
    lines += textwrap.wrap(f"{len(outcomes)} drills; {ending.why}", WIDTH)
    match ending.how:
        case "violation":
            lines.append("the cloud is as that drill left it: inspect it before you repair it")
        case "stopped":
            lines.append("see nines status; continue with nines prove --resume")
        case "done":
            pass
    return "\n".join([*lines, f"evidence: {folder}"])


def _not_possible(skipped: Iterable[ImpossibleFile]) -> Iterator[str]:
    """A paragraph for each fault, with only its first reason."""
    by_fault: dict[str, list[ImpossibleFile]] = {}
    for each in skipped:
        by_fault.setdefault(each.fault, []).append(each)
    for fault, parts in by_fault.items():
        where = f" on {', '.join(parts[0].targets)}" if parts[0].targets else ""
        more = f"; {len(parts) - 1} more in campaign.json" if len(parts) > 1 else ""
        yield from textwrap.wrap(f"skipped: {fault}{where}: {parts[0].why}{more}", WIDTH)


def _aligned(left: str, right: str) -> str:
    return f"{left} {right.rjust(WIDTH - len(left) - 1)}".rstrip()


def _outage(worst: Worst) -> str:
    return f"{_seconds(worst.upper_s)}/{_budget(worst)}"


def _seconds(value: float | None) -> str:
    return "?" if value is None else f"{value:.{2 if value < 9.995 else 1}f}"


def _budget(worst: Worst) -> str:
    return "-" if worst.budget_s is None else f"{worst.budget_s:g}"
