"""Builds SVG elements as escaped markup."""

from __future__ import annotations

from markupsafe import Markup, escape

Value = str | float | int


def number(value: float) -> str:
    """Rounds to one decimal, since finer coordinates are invisible."""
    text = f"{value:.1f}".removesuffix(".0")
    return "0" if text == "-0" else text


def element(name: str, *children: Markup | str, **attributes: Value | None) -> Markup:
    """Writes `class_` as `class` and `text_anchor` as `text-anchor`, and omits None. Escapes strings, but not Markup.

    Element and attribute names are not escaped: they must never come from evidence.
    """
    text = "".join(
        f' {key.strip("_").replace("_", "-")}="{escape(number(value) if isinstance(value, float) else value)}"'
        for key, value in attributes.items()
        if value is not None
    )
    inner = Markup("").join(children)
    whole = f"<{name}{text}>{inner}</{name}>" if inner else f"<{name}{text}/>"
    return Markup(whole)  # noqa: S704 - all values were escaped above


def picture(label: str, *children: Markup | str, **attributes: Value | None) -> Markup:
    """An `<svg>` with an accessible label."""
    return element("svg", *children, role="img", aria_label=label, **attributes)
