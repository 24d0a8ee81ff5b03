"""Strip plots: one dot for each drill's outage, against the budget and the timer bound.

|o--O--o-oo---|-----------!          O p50    | p95    ! budget (thick line)
..............                       . timer bound (dashed)
"""

from __future__ import annotations

from collections import Counter

from markupsafe import Markup

from fournines.report.classes import FaultClass, ProbeClass
from fournines.report.draw.svg import element, number, picture
from fournines.report.formatting import seconds, span

_PLOT_PERCENT = 94.0
"""Percent of the width used for finite values. Open-ended outages are drawn to the right of it."""
_HEIGHT = 26


def strip(probe: ProbeClass, fault_class: FaultClass) -> Markup:
    """One probe's row. All rows of a class share one linear scale from 0."""
    scale_s = fault_class.scale_s

    def x(value: float | None) -> str:
        return f"{number(2 + (_PLOT_PERCENT - 2) * min(value, scale_s) / scale_s if value is not None else 98.0)}%"

    shapes = [element("line", x1="2%", x2=f"{_PLOT_PERCENT:g}%", y1=13, y2=13, class_="base")]
    if probe.bounds:
        shapes.append(element("line", x1=x(0), x2=x(probe.bounds[1]), y1=22, y2=22, class_="bound"))
    if probe.budgets:
        budget = x(probe.budgets[0])
        shapes.append(element("line", x1=budget, x2=budget, y1=1, y2=25, class_="budget"))
    dots = Counter(x(value) for value in probe.values if value is not None)
    shapes += [element("circle", cx=place, cy=13, r=3, class_="dot") for place in sorted(dots, key=_percent)]
    if None in probe.values:
        shapes.append(element("text", "?", x=x(None), y=18, text_anchor="middle", class_="unseen"))
    if probe.median is not None:
        shapes.append(element("circle", cx=x(probe.median), cy=13, r=5.5, class_="median"))
    if probe.p95 is not None:
        shapes.append(element("line", x1=x(probe.p95), x2=x(probe.p95), y1=5, y2=21, class_="p95"))
    label = (
        f"{probe.name}: p50 {seconds(probe.median)}, p95 {seconds(probe.p95)}, "
        f"max {seconds(probe.worst)}, budget {span(probe.budgets)}, timer bound {span(probe.bounds)}"
    )
    return picture(label, *shapes, class_="strip", height=_HEIGHT)


def ruler(fault_class: FaultClass) -> Markup:
    """The axis above a class's strips."""
    scale_s = fault_class.scale_s
    return picture(
        f"scale from 0 to {scale_s:.3g} s",
        element("text", "0 s", x="2%", y=12, text_anchor="start"),
        element("text", f"{scale_s:.3g} s", x=f"{_PLOT_PERCENT:g}%", y=12, text_anchor="end"),
        class_="axis",
    )


def _percent(place: str) -> float:
    return float(place.rstrip("%"))
