"""Renders a document as one HTML page: inline CSS and SVG, no scripts, no external URLs."""

from __future__ import annotations

from jinja2 import Environment, PackageLoader, StrictUndefined

from fournines.design.document.blocks import Block, Document, spans


def to_html(document: Document) -> str:
    environment = Environment(
        loader=PackageLoader("fournines.design.document"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template("document.html").render(document=document, spans=spans, kind=_kind)


def _kind(block: Block) -> str:
    return type(block).__name__
