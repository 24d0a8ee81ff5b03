"""The summary of a Tempest run, as text of 80 columns."""

from __future__ import annotations

import shlex
import textwrap

from fournines.clients.tempest.results import Outcome, Totals, totals

WIDTH = 80


def summary(outcome: Outcome) -> str:
    """Only a path may exceed the width, so that it can be copied."""
    lines = [f"{'area':<16}{'passed':>8}{'failed':>8}{'skipped':>9}{'excluded':>10}{'pass rate':>11}"]
    lines += [_row(name, totals(results)) for name, results in outcome.areas().items()]
    lines += [_row("total", totals(outcome.results)), *_failures(outcome), ""]
    if outcome.unfinished:
        lines.append(f"Tests that did not finish: {len(outcome.unfinished)}.")
    elif totals(outcome.results).pass_rate is None:
        lines.append("No test ran: all were skipped.")
        reasons = dict.fromkeys(each.reason for each in outcome.results if each.status == "skipped")
        lines += [_cut(f"  {reason}") for reason in list(reasons)[:5]]
    if not outcome.admin:
        lines.append("Tests that need an administrator were skipped; --admin runs them.")
    minutes, seconds = divmod(round(outcome.seconds), 60)
    lines += [f"Took {minutes} min {seconds} s. Results, logs and junit.xml are in", f"  {outcome.folder}"]
    if outcome.failures:
        regex = shlex.quote(str(outcome.folder / "failed.regex"))
        lines += ["To rerun the failures, give --tempest the value", f'  "$(cat {regex})"']
    return "\n".join(lines)


def _row(name: str, counts: Totals) -> str:
    ran = counts.passed + counts.failed
    # Rounded down: 100.0 % means no failure.
    rate = f"{counts.passed * 1000 // ran / 10:.1f} %" if ran else "-"
    return f"{name:<16}{counts.passed:>8}{counts.failed:>8}{counts.skipped:>9}{counts.excluded:>10}{rate:>11}"


def _failures(outcome: Outcome) -> list[str]:
    """By class. Tests with the same cause, as after a failed setUpClass, share its line."""
    groups: dict[str, dict[str, list[str]]] = {}
    for each in outcome.failures:
        group, _, method = each.id.rpartition(".")
        groups.setdefault(group.removeprefix("tempest."), {}).setdefault(each.reason, []).append(method)
    lines: list[str] = []
    for group, causes in groups.items():
        module, _, name = group.rpartition(".")
        head = f"FAILED {group}"
        lines += ["", head] if len(head) <= WIDTH else ["", *_wrap(f"FAILED {module}", ""), *_wrap(f".{name}", " " * 7)]
        for reason, methods in causes.items():
            lines += [line for method in methods for line in _wrap(method, "  ")]
            lines.append(_cut(f"    {reason}"))
    return lines


def _wrap(text: str, indent: str) -> list[str]:
    return textwrap.wrap(text, WIDTH, initial_indent=indent, subsequent_indent=indent)


def _cut(line: str) -> str:
    return line if len(line) <= WIDTH else line[: WIDTH - 3] + "..."
