"""The rack diagram: one panel for each rack, or in a large cloud for each kind of rack."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import zip_longest
from textwrap import wrap
from typing import NamedTuple

from markupsafe import Markup

from fournines.design.document.blocks import Figure
from fournines.design.document.draw import svg
from fournines.design.document.wording import abridged, grouped, names, roles
from fournines.model.cloud import Cloud, Host

MAX_RACKS = 9
"""With more racks, those with the same equipment share a panel."""
_COLUMNS, _WIDTH = 26, 220


class _Slot(NamedTuple):
    style: str
    lines: Sequence[str]


def figure(cloud: Cloud) -> Figure:
    racks = list(grouped(cloud.hosts, lambda host: host.rack).values())
    kinds = list(grouped(racks, _equipment).values()) if len(racks) > MAX_RACKS else [[rack] for rack in racks]
    panels = [list(_slots(kind)) for kind in kinds]
    caption = "Hosts by rack and role, with their switches and power feeds."
    if len(kinds) < len(racks):
        caption += " Racks with the same equipment share a panel; the section Hosts lists each rack."
    return Figure(caption, [_panel(each) for each in panels], list(_text(panels)))


def _equipment(rack: Sequence[Host]) -> tuple[object, ...]:
    return rack[0].rack is None, *sorted((roles(host), len(host.feeds), len(host.switches)) for host in rack)


def _slots(racks: Sequence[Sequence[Host]]) -> Iterator[_Slot]:
    def slot(style: str, *texts: str) -> _Slot:
        return _Slot(style, [line for text in texts for line in wrap(text, _COLUMNS, break_on_hyphens=False)])

    hosts, alone = racks[0], len(racks) == 1
    if alone:
        yield slot("bold", f"rack {hosts[0].rack}" if hosts[0].rack else "no rack declared")
    else:
        yield slot("bold", f"{len(racks)} racks, each:", abridged([rack[0].rack or "" for rack in racks]))
    for role, peers in grouped(hosts, roles).items():
        yield slot(role.partition(" ")[0], f"{len(peers)} {role}", names(peers) if alone else "")
    wiring = {
        "switches": {name for host in hosts for name in host.switches},
        "feeds": {name for host in hosts for name in host.feeds},
        "BMC switches": {name for host in hosts if host.bmc for name in host.bmc.switches or ()},
        "BMC feeds": {name for host in hosts if host.bmc for name in host.bmc.feeds or ()},
    }
    if texts := [f"{key}: {abridged(sorted(used)) if alone else len(used)}" for key, used in wiring.items() if used]:
        yield slot("soft", *texts)


def _panel(slots: Sequence[_Slot]) -> Markup:
    shapes: list[Markup] = []
    y = 5
    for style, lines in slots:
        height, boxed = len(lines) * svg.LINE + 8, style not in ("bold", "soft")
        if boxed:
            shapes.append(svg.box(7, y, _WIDTH - 18, height, style))
        shapes += [svg.label(13, y + at * svg.LINE, line, "" if boxed else style) for at, line in enumerate(lines, 1)]
        y += height + 4
    title = "; ".join(" ".join(slot.lines) for slot in slots)
    return svg.image(title, _WIDTH + 4, y + 4, [svg.box(1, 1, _WIDTH - 6, y + 2), *shapes])


def _text(panels: Sequence[Sequence[_Slot]]) -> Iterator[str]:
    rule = f"+{'-' * (_COLUMNS + 2)}+"

    def framed(slots: Sequence[_Slot]) -> Iterator[str]:
        for at, slot in enumerate(slots):
            if at < 2 or slot.style == "soft":
                yield rule
            joined = ": ".join(slot.lines)
            short = len(joined) <= _COLUMNS and slot.style not in ("bold", "soft")
            yield from (f"| {line:<{_COLUMNS}} |" for line in ([joined] if short else slot.lines))
        yield rule

    for first in range(0, len(panels), 3):
        yield from map(" ".join, zip_longest(*map(framed, panels[first : first + 3]), fillvalue=" " * len(rule)))
