"""Number formatting for findings."""

from __future__ import annotations


def number(value: float) -> str:
    """Round to one decimal and drop a trailing `.0`: 8, 8.5, 1024."""
    return f"{round(value, 1):.1f}".removesuffix(".0")
