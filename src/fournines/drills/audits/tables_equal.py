"""All Galera members hold identical table contents.

Each member is queried directly. Agents write heartbeats all the time, so tables that differ are read again in smaller
cells (`fournines.drills.differences`).
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping

from fournines.drills.audits import Evidence, Outcome
from fournines.drills.audits._cells import CellAudit
from fournines.drills.differences import PROOF, Checksums, Comparison, Difference, Pair, compare
from fournines.errors import HostError
from fournines.hosts import Fleet, run
from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.ops.facts import GALERA
from fournines.parallel import parallel
from fournines.services.galera.service import tables

_CELLS = 1000
"""Cells per table on a re-read: about one per row in a small table."""
_READINGS = 6
"""Maximum re-reads. No row is in flight during all of them."""
_EXISTS = ""
"""A pseudo-cell that records that a table exists, even when it is empty."""


class TablesEqual(CellAudit):
    name = "tables-equal"

    def applies(self, cloud: Cloud) -> bool:
        return not cloud.services[GALERA].strategy.disk

    def look_in(self, evidence: Evidence, cell: str | None) -> tuple[Outcome, str]:
        service = cells.name_in(GALERA, cell)
        members = [host.name for host in evidence.cloud.services[service].hosts]
        if not members:
            return "unknown", "cannot check the members of an external database"
        checksums, unreachable = _read(evidence.fleet, members, 1)
        unchecked = f"could not check {'; '.join(f'{name} ({why})' for name, why in unreachable.items())}"
        if len(checksums) < 2:
            return ("unknown", unchecked) if unreachable else ("ok", "one member: nothing to compare")
        found, readings = compare(checksums), 0
        if found.open:
            found, readings = _reread(evidence.fleet, [*checksums], {table for _, (table, _) in found.open})
        if found.proven:
            return "fail", describe(found.proven, next(iter(checksums)))
        if unreachable:
            return "unknown", unchecked
        if found.open:
            where = sorted({table for _, (table, _) in found.open})
            return "unknown", f"no {PROOF} consecutive reads out of {readings} agreed: {', '.join(where)}"
        one = next(iter(checksums.values()))
        count = sum(cell == _EXISTS for _, cell in one)
        rows = sum(rows for (_, cell), (rows, _) in one.items() if cell != _EXISTS)
        return "ok", f"{count} tables, {rows} rows on each of {', '.join(checksums)}"


def describe(proven: Mapping[Pair, Difference], first: str) -> str:
    """The tables in which members differ from `first`, and how."""
    where: dict[tuple[str, str], list[Difference]] = {}
    for (member, (table, _)), each in sorted(proven.items()):
        where.setdefault((table, member), []).append(each)
    lines = [f"{table} on {member} differs from {first}: {_how(each)}" for (table, member), each in where.items()]
    more = f"; and {len(lines) - 5} more" if len(lines) > 5 else ""
    return "; ".join(lines[:5]) + more


def _how(found: Iterable[Difference]) -> str:
    rows = [each.rows for each in found]
    more, fewer = sum(each for each in rows if each > 0), -sum(each for each in rows if each < 0)
    words = [f"extra rows: {more}" if more else "", f"missing rows: {fewer}" if fewer else ""]
    return ", ".join(filter(None, words)) or f"changed rows: {len(rows)}"


def _reread(fleet: Fleet, members: list[str], wanted: Iterable[str]) -> tuple[Comparison, int]:
    """Re-read until the comparison is decided, at most `_READINGS` times. Also returns the count. Raises HostError."""
    only, found = sorted(wanted), None
    for reading in range(1, _READINGS + 1):
        checksums, unreachable = _read(fleet, members, _CELLS, only)
        if unreachable:
            raise HostError(", ".join(unreachable), "; ".join(unreachable.values()), code="AUDIT-READ-FAILED")
        found = compare(checksums, found)
        if found.proven or not found.open:
            return found, reading
    return found or Comparison({}, {}), _READINGS


def _read(
    fleet: Fleet, members: Iterable[str], cells: int, only: Iterable[str] = ()
) -> tuple[dict[str, Checksums], dict[str, str]]:
    """Read all members in parallel. Returns their checksums, and an error text for each member that failed."""
    command = tables(cells, only)

    def query(name: str) -> Checksums | HostError:
        try:
            output = json.loads(run(fleet[name], command.argv, stdin=command.stdin, timeout=command.timeout))
        except HostError as error:
            return error
        except ValueError:
            return HostError(name, "invalid JSON output", code="AUDIT-READ-FAILED")
        checksums = {
            (table, cell): (rows, total) for table, parts in output.items() for cell, (rows, total) in parts.items()
        }
        return checksums | {(table, _EXISTS): (1, 0) for table in output}

    names = list(members)
    answers = dict(zip(names, parallel(query, names), strict=True))
    unreachable = {n: a.message.splitlines()[-1][:120] for n, a in answers.items() if isinstance(a, HostError)}
    return {name: answer for name, answer in answers.items() if not isinstance(answer, HostError)}, unreachable
