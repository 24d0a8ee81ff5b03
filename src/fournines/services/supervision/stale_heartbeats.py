"""Finds daemons whose heartbeat in their service's database is stale. They run and are connected to the broker, so they
pass their health check, but they get no work.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.services import FactsByHost, StatusLine


def query(table: str, column: str, down: float) -> str:
    """SQL for the fact `silent`. `column` holds the last heartbeat; `down` is the service's down time in seconds. The
    threshold is twice that, because a daemon that has just started may not have reported yet."""
    return (
        # Cinder's volume managers are host@backend.
        f"SELECT CONCAT(`binary`, ' on ', SUBSTRING_INDEX(host, '@', 1)), {column} FROM {table}"
        f" WHERE {column} < UTC_TIMESTAMP() - INTERVAL {2 * down:g} SECOND"
    )


def ages(table: str, column: str, host: str | None = None) -> str:
    """SQL that returns unit, host and heartbeat age in seconds for every daemon. `host`: report all under this name."""
    where = f"'{host}'" if host else "SUBSTRING_INDEX(host, '@', 1)"
    return (
        f"SELECT CONCAT(`binary`, '.service'), {where},"
        f" TIMESTAMPDIFF(SECOND, {column}, UTC_TIMESTAMP()) FROM {table} WHERE NOT deleted"
    )


def status_lines(service: str, facts: Mapping[str, FactsByHost], *moved: str) -> Iterable[StatusLine]:
    """Reports only daemons on reachable hosts. `moved`: the host names under which Pacemaker's daemons register."""
    reachable = {host for by_host in facts.values() for host, status in by_host.items() if status} | {*moved}
    known = {daemon for status in facts[service].values() for daemon in status.get("silent", ())}
    if found := sorted(daemon for daemon in known if daemon.rpartition(" ")[2] in reachable):
        text = f"{service}: stale heartbeat from {', '.join(found)}; no work is scheduled there: nines logs HOST"
        yield StatusLine(text, trouble=True, code="HEARTBEAT-STALE")
