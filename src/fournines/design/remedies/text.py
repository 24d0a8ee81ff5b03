"""Text output of the search. Pure."""

from __future__ import annotations

import shlex
from textwrap import wrap

from fournines.design.predict.report import breakdown
from fournines.design.predict.verdict import against
from fournines.design.remedies.change import Remedies


def text(found: Remedies, width: int = 80) -> list[str]:
    first = found.options[0]
    number = f"{len(first.changes)} change{'s' if len(first.changes) > 1 else ''}"
    if not first.worst.sla_met:
        head = "No combination of the changes tried meets the SLO." + (" The closest:" if first.changes else "")
    elif found.fewest:
        head = f"Meeting the SLO takes {number}:"
    else:
        head = f"Meeting the SLO takes at most {number} (not all combinations were tried):"
    if any(change.kind == "site" for change in first.changes):
        head = f"At these rates the SLO is out of reach for one site, whichever design was tried. {head}"
    lines = wrap(head, width)
    omitted = False
    for option in found.options:
        lines += [] if option is first else ["or:"]
        for change in option.changes:
            lines += wrap(change.what, width, initial_indent="  - ", subsequent_indent="    ", break_on_hyphens=False)
            flags = [f"--set {shlex.quote(edit)}" for edit in change.edits]
            rows = [f"      {row}" for row in (flags if change.kind == "site" else [" ".join(flags)])]
            if max(map(len, rows)) <= width:
                lines += rows
            else:
                omitted = True
        worst = option.worst
        lines.append(f"  worst service then: {worst.name}, {against(worst.downtime_s, worst.budget_s)}")
    if not first.worst.sla_met:
        lines += breakdown(first.worst, width)
    if any(change.kind == "timer" for option in found.options for change in option.changes):
        lines += wrap("Shorter timers risk false failovers, which are not counted: drill them first.", width)
    return [*lines, "--json has the --set arguments of every change."] if omitted else lines
