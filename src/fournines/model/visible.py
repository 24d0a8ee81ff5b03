"""A user-visible service: something whose absence users would call an outage, and a row of the prediction."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Needs
from fournines.model.columns import Column


@dataclass(frozen=True, slots=True)
class Visible:
    """One user-visible service."""

    name: str
    title: str
    """The name for people, used in findings, tables and reports."""
    column: Column
    """The column of the budget table that applies to it."""
    needs: tuple[Needs, ...]
    """Its dependencies. A cloud offers the service if it has all that are not optional."""
    changes: bool = False
    """Whether it modifies state, and so also depends on needs marked `Needs.changes`."""
    before: str = ""
    """The row that it precedes; by default it is the last."""
