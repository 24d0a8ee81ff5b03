"""Remembers that a YAML scalar had quotes, for values whose type no model knows."""

from __future__ import annotations


class Quoted(str):
    """A scalar in quotes or in a block. It is text, even if it looks like a number or a boolean."""

    __slots__ = ()
