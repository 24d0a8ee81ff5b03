"""SVG primitives. Labels are monospaced, so their width is known without a font."""

from __future__ import annotations

from collections.abc import Iterable

from markupsafe import Markup

from fournines.design.document.blocks import printable

CHAR, LINE = 7.3, 16
"""The size of one character of a label, in pixels."""


def image(title: str, width: float, height: float, shapes: Iterable[Markup]) -> Markup:
    """A wide image scrolls on a narrow screen instead of shrinking."""
    return Markup(
        '<svg role="img" aria-label="{0}" class="{3}" width="{1:.0f}" height="{2:.0f}" viewBox="0 0 {1:.0f} {2:.0f}">'
        "{4}</svg>"
    ).format(printable(title), width, height, "wide" if width > 500 else "", Markup("").join(shapes))


def box(x: float, y: float, width: float, height: float, style: str = "") -> Markup:
    shape = Markup('<rect x="{:.0f}" y="{:.0f}" width="{:.0f}" height="{:.0f}" rx="4" class="{}"/>')
    return shape.format(x, y, width, height, style)


def label(x: float, y: float, text: str, style: str = "", *, centered: bool = False) -> Markup:
    shape = Markup('<text x="{:.0f}" y="{:.0f}" class="{}" text-anchor="{}">{}</text>')
    return shape.format(x, y, style, "middle" if centered else "start", printable(text))


def path(commands: str, style: str = "") -> Markup:
    return Markup('<path d="{}" class="{}"/>').format(commands, style)


def dot(x: float, y: float) -> Markup:
    return Markup('<circle cx="{:.0f}" cy="{:.0f}" r="5"/>').format(x, y)


def arrowhead(x: int, y: int) -> Markup:
    """Points down at (x, y)."""
    return Markup('<polygon points="{},{} {},{} {},{}"/>').format(x, y, x - 4, y - 7, x + 4, y - 7)
