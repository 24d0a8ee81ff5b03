"""A drill's timeline: one lane for each probe, with the fault, the heal and the outages.

    ____|_____________:__________        | fault (solid)           : heal (dashed)
    ____|==[####]==___:__________        # certainly down (tall)   = possibly down (thin)
    ____|==[####]==================>     > end not observed

A lane scales to any width, from phone to print: it has no text, and its strokes do not scale.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from markupsafe import Markup

from fournines.clients.workload.history import Entry
from fournines.drills.evidence import Measured
from fournines.drills.outages import Outage
from fournines.report.draw.svg import element, number, picture

_WIDTH, _HEIGHT = 1000, 20
_MIN_WIDTH = 3.0
"""Minimum width of a shape in viewBox units, so that a short outage stays visible."""

Interval = tuple[float, float]


@dataclass(frozen=True, slots=True)
class Scale:
    """Maps seconds from the fault to an x coordinate."""

    begin: float
    end: float

    @classmethod
    def of(cls, found: Measured) -> Scale:
        return cls(found.begin_s, max(found.end_s, found.begin_s + 1.0))

    def __call__(self, seconds: float) -> float:
        inside = min(max(seconds, self.begin), self.end)
        return (inside - self.begin) / (self.end - self.begin) * _WIDTH


def lane(found: Measured, outages: Sequence[Outage], label: str) -> Markup:
    """The lane of one probe, or of several combined."""
    scale = Scale.of(found)
    shapes: list[Markup] = [_line(scale, found)]
    shapes += [_block(scale, low, high, 7, 6, "maybe") for low, high in _merged(map(_maybe(found), outages))]
    certain = _merged((one.first_bad, one.first_bad + one.lower_s) for one in outages)
    shapes += [_block(scale, low, high, 3, 14, "sure") for low, high in certain]
    if any(one.next_good is None for one in outages):
        shapes.append(element("path", d=f"M{_WIDTH - 14} 4L{_WIDTH - 2} 10L{_WIDTH - 14} 16", class_="open"))
    return picture(label, *shapes, class_="lane", viewBox=f"0 0 {_WIDTH} {_HEIGHT}", preserveAspectRatio="none")


def operation_lane(found: Measured, operation: Entry) -> Markup:
    """Tall unless it succeeded."""
    scale, end = Scale.of(found), found.end_s if operation.end is None else operation.end
    shape = (7, 6, "done") if operation.result == "ok" else (3, 14, "sure")
    shapes = _line(scale, found), _block(scale, operation.start, end, *shape)
    label = f"{operation.operation}: {operation.result}, from {operation.start:.0f} s to {end:.0f} s"
    return picture(label, *shapes, class_="lane", viewBox=f"0 0 {_WIDTH} {_HEIGHT}", preserveAspectRatio="none")


def axis(found: Measured) -> Markup:
    """The time axis above the lanes, with the fault at 0."""
    scale = Scale.of(found)
    fault, heal = scale(0.0) / _WIDTH * 100, scale(found.heal_s) / _WIDTH * 100
    labels = [element("text", "fault", x=f"{number(fault)}%", y=12, text_anchor="start", dx=2)]
    if heal - fault >= 18:
        side = "end" if heal > 70 else "start"
        labels.append(
            element(
                "text",
                f"heal {found.heal_s:.0f} s",
                x=f"{number(heal)}%",
                y=12,
                text_anchor=side,
                dx=-2 if side == "end" else 2,
            )
        )
    if heal <= 70:
        labels.append(element("text", f"{found.end_s:.0f} s", x="100%", y=12, text_anchor="end"))
    label = f"time from {found.begin_s:.0f} s: fault at 0 s, heal at {found.heal_s:.1f} s, end at {found.end_s:.0f} s"
    return picture(label, *labels, class_="axis")


def _line(scale: Scale, found: Measured) -> Markup:
    fault, heal = number(scale(0.0)), number(scale(found.heal_s))
    return Markup("").join(
        (
            element("path", d=f"M0 10H{_WIDTH}", class_="base"),
            element("path", d=f"M{fault} 0V{_HEIGHT}", class_="fault"),
            element("path", d=f"M{heal} 0V{_HEIGHT}", class_="heal"),
        )
    )


def _maybe(found: Measured) -> Callable[[Outage], Interval]:
    def interval(one: Outage) -> Interval:
        low = found.begin_s if one.last_good is None else one.last_good
        return (low, found.end_s if one.next_good is None else one.next_good)

    return interval


def _block(scale: Scale, low: float, high: float, top: int, height: int, kind: str) -> Markup:
    left, right = scale(low), scale(high)
    width = max(_MIN_WIDTH, right - left)
    return element("rect", x=float(min(left, _WIDTH - width)), y=top, width=float(width), height=height, class_=kind)


def _merged(intervals: Iterable[Interval]) -> list[Interval]:
    """Merges overlapping intervals, in order."""
    found: list[Interval] = []
    for low, high in sorted(intervals):
        if found and low <= found[-1][1]:
            found[-1] = (found[-1][0], max(found[-1][1], high))
        else:
            found.append((low, high))
    return found
