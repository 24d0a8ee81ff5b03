"""Audit results over all drills. Void drills count too: lost data is lost however late the prober was. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from fournines.drills.audits import Outcome, Verdict
from fournines.drills.evidence import Drill


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """The results of one audit."""

    name: str
    ok: int
    fail: int
    unknown: int
    details: tuple[tuple[int, Outcome, str], ...]
    """(drill number, outcome, detail) for each result that is not ok."""


def checks(drills: Iterable[Drill]) -> tuple[Check, ...]:
    """Sorted: failed audits first, then inconclusive ones, then by name."""
    by_name: dict[str, list[tuple[int, Verdict]]] = {}
    for drill in drills:
        for audit in drill.measured.audits if drill.measured else ():
            by_name.setdefault(audit.name, []).append((drill.number, audit))
    found = [_check(name, results) for name, results in by_name.items()]
    return tuple(sorted(found, key=lambda check: (not check.fail, not check.unknown, check.name)))


def _check(name: str, results: list[tuple[int, Verdict]]) -> Check:
    outcomes = [audit.verdict for _, audit in results]
    return Check(
        name=name,
        ok=outcomes.count("ok"),
        fail=outcomes.count("fail"),
        unknown=outcomes.count("unknown"),
        details=tuple((number, audit.verdict, audit.detail) for number, audit in results if audit.verdict != "ok"),
    )
