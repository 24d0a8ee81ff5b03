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
_NAMED = 3
_RESULTS: tuple[Result, ...] = get_args(Result)


def heading() -> str:
    """The column headings for `line`."""
    return _aligned(f"{'no.':>4} {'result':<11} {'time':>5} fault and target", "worst outage/budget s  audits ok")


def line(outcome: Outcome) -> str:
    """One drill. Further lines give the reason for a result other than ok, and the probes over budget: the longest
    outage may be within its budget while a shorter one is not."""
    result = "over budget" if outcome.result == "ok" and outcome.over_budget else outcome.result
    left = f"{outcome.number:>4} {result:<11} {outcome.seconds:>4.0f}s {outcome.fault} {outcome.target}"
    right = ""
    if outcome.worst:
        audits = sum(outcome.audits.values())
        right = f"{_outage(outcome.worst)}  {outcome.audits.get('ok', 0)}/{audits}"
    lines = [_aligned(left, right)]
    over = f"over budget: {', '.join(outcome.over)}" if outcome.over_budget else ""
    names = outcome.inconclusive if outcome.measured else ()
    more = f" and {len(names) - _NAMED} more" if len(names) > _NAMED else ""
    inconclusive = f"budget inconclusive: {', '.join(names[:_NAMED])}{more}" if names else ""
    for text in (outcome.why, over, inconclusive):
        lines += textwrap.wrap(text, WIDTH, initial_indent=" " * 5, subsequent_indent=" " * 5)
    return "\n".join(lines)


def table(outcomes: Sequence[Outcome]) -> str:
    """One row for each kind of fault."""
    out = io.StringIO()
    console = Console(file=out, width=WIDTH, no_color=True, highlight=False, emoji=False)
    grid = Table(box=None, pad_edge=False, padding=(0, 1, 0, 0))
    found = tallies(outcomes)
    counts = [
        {**each.results, "ok": each.results.get("ok", 0) - each.only_over, "over": each.only_over} for each in found
    ]
    results = [result for result in (*_RESULTS, "over") if result == "ok" or any(row.get(result) for row in counts)]
    # Long fault names wrap when the table is too wide.
    grid.add_column("fault")
    for title in ("runs", *results, "worst s", "p95 s", "budget"):
        grid.add_column(title, justify="right", no_wrap=True)
    for each, row in zip(found, counts, strict=True):
        worst = each.worst
        grid.add_row(
            each.fault,
            str(each.runs),
            *(str(row.get(result) or "-") for result in results),
            _seconds(worst.upper_s) if worst else "-",
            _seconds(each.p95_s) if worst else "-",
            _budget(worst) if worst else "-",
        )
    console.print(grid)
    return "\n".join(row.rstrip() for row in out.getvalue().splitlines())


def summary(outcomes: Sequence[Outcome], skipped: Iterable[ImpossibleFile], ending: Ending, folder: str) -> str:
    """The table, followed by budget overruns, skipped faults and how the campaign ended."""
    lines = [table(outcomes), "worst, p95: upper bound of each drill's longest run of failed requests"]
    lines.append("budget: of the worst; ok: audits passed, no budget missed; over: one missed")
    for each in outcomes:
        if each.over_budget:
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
    if right and len(left) + len(right) >= WIDTH:
        return f"{left}\n{right.rjust(WIDTH)}"
    return f"{left} {right.rjust(WIDTH - len(left) - 1)}".rstrip()


def _outage(worst: Worst) -> str:
    return "no failed request" if worst.upper_s == 0 else f"{worst.probe} {_seconds(worst.upper_s)}/{_budget(worst)}"


def _seconds(value: float | None) -> str:
    if value == 0:
        return "none"
    return "?" if value is None else f"{value:.{2 if value < 9.995 else 1}f}"


def _budget(worst: Worst) -> str:
    return "-" if worst.budget_s is None else f"{worst.budget_s:g}"
