"""A usage report as a table, JSON or CSV."""

from __future__ import annotations

import csv
import io
import textwrap
from collections import Counter
from collections.abc import Iterable, Sequence

from rich.cells import cell_len, set_cell_size

from fournines.ops.usage.model import FIGURES, GIB, HOUR, Figure, Gap, Project, Usage
from fournines.ops.usage.period import written
from fournines.ops.usage.spans import Span, union

_WIDTH, _NAME, _CELL, _COLUMNS = 80, 25, 11, 5
_GAPS_SHOWN = 10


def _hours(gaps: Iterable[Gap]) -> float:
    return sum(end - start for start, end in union((gap.start, gap.end) for gap in gaps)) / HOUR


def _rounded(project: Project) -> dict[str, float | None]:
    return {
        name: None if value is None else round(value) if "byte" in name else round(value, 6)
        for name, value in project.figures.items()
    }


def as_json(usage: Usage) -> dict[str, object]:
    return {
        "cloud": usage.cloud,
        "from": written(usage.start),
        "to": written(usage.end),
        "projects": [{"id": each.id, "name": each.name, **_rounded(each)} for each in usage.projects],
        "unmeasured_hours": round(_hours(usage.gaps), 6),
        "unmeasured": [
            {"kind": gap.kind, "host": gap.host, "from": written(gap.start), "to": written(gap.end)}
            for gap in usage.gaps
        ],
        "unreachable": usage.unreachable,
    }


def as_csv(usage: Usage) -> str:
    """Every ID and name gets a leading apostrophe. Quotes alone do not stop a spreadsheet from reading `=1+1` as a
    formula, `007` as a number or `mar-1` as a date."""
    out = io.StringIO()
    writer = csv.writer(out, quoting=csv.QUOTE_NONNUMERIC)
    writer.writerow(["id", "name", "from", "to", *(figure.name for figure in FIGURES), "unmeasured_hours"])
    period, unmeasured = (written(usage.start), written(usage.end)), round(_hours(usage.gaps), 6)
    for each in usage.projects:
        texts = (f"'{_printable(text)}" if text else "" for text in (each.id, each.name))
        writer.writerow([*texts, *period, *_rounded(each).values(), unmeasured])
    return out.getvalue()


def as_table(usage: Usage) -> str:
    lines = textwrap.wrap(f"{usage.cloud} from {written(usage.start)} to {written(usage.end)}", _WIDTH)
    used = [each for each in usage.projects if any(each.figures.values())]
    names = Counter(each.name for each in usage.projects)
    for first in range(0, len(FIGURES), _COLUMNS) if used else ():
        figures = FIGURES[first : first + _COLUMNS]
        lines += ["", _row("", [each.title for each in figures]), _row("project", [_unit(each) for each in figures])]
        for project in used:
            cells = [_cell(each, project.figures[each.name]) for each in figures]
            lines.append(_row(_label(project, unique=names[project.name] == 1), cells))
    if not used:
        lines.append("No usage was recorded.")
    return "\n".join([*lines, "", *(caveats(usage) or ["The whole period was measured."])])


def caveats(usage: Usage) -> list[str]:
    """Lines about what the figures lack."""
    grouped: dict[Span, dict[str | None, list[str]]] = {}
    for gap in usage.gaps:
        grouped.setdefault((gap.start, gap.end), {}).setdefault(gap.host, []).append(gap.kind.replace("_ips", " IPs"))
    gaps = [
        f"  {written(start)} to {written(end)}  {', '.join(kinds)}{f' on {host}' if host else ''}"
        for (start, end), hosts in sorted(grouped.items())
        for host, kinds in hosts.items()
    ]
    lines = [f"Not measured, and so not counted ({_hours(usage.gaps):.2f} h):", *gaps[:_GAPS_SHOWN]] if gaps else []
    if len(gaps) > _GAPS_SHOWN:
        lines.append(f"  and {len(gaps) - _GAPS_SHOWN} more; --json lists them all")
    lines += [f"The replica on {name} was not read: {why}" for name, why in usage.unreachable.items()]
    return [part for line in lines for part in textwrap.wrap(line, _WIDTH, subsequent_indent="    ")]


def _printable(text: str) -> str:
    return "".join(each if each.isprintable() else each.encode("unicode_escape").decode() for each in text)


def _label(project: Project, *, unique: bool) -> str:
    """The name, with the start of the ID if the name alone could be another project's."""
    name = _printable(project.name or "(unknown)")
    if project.name and unique and cell_len(name) <= _NAME:
        return name
    return f"{set_cell_size(name, _NAME - 9).rstrip()}~{_printable(project.id)[:8]}"


def _row(name: str, cells: Sequence[str]) -> str:
    return set_cell_size(name, _NAME) + "".join(cell.rjust(_CELL) for cell in cells)


def _unit(figure: Figure) -> str:
    units = {"byte_hours": "GiB h", "bytes": "GiB", "ip_hours": "IP h", "hours": "h"}
    return next(unit for suffix, unit in units.items() if figure.name.endswith(suffix))


def _cell(figure: Figure, value: float | None) -> str:
    if not value:
        return "-" if value is None else "0"
    value /= GIB if "byte" in figure.name else 1
    if value < 0.01:
        return "<0.01"
    return next(text for style in (".2f", ".0f", ".3e") if len(text := format(value, style)) < _CELL)
