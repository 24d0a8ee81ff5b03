"""Renders a document as one HTML page: inline CSS and SVG, no scripts, no external URLs."""

from __future__ import annotations

from fournines.design.document.blocks import Block, Document, spans
from fournines.services.render import environment


def to_html(document: Document) -> str:
    return environment(html=True).get_template("document.html").render(document=document, spans=spans, kind=_kind)


def _kind(block: Block) -> str:
    return type(block).__name__
