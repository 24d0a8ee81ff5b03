"""Lists and removes the probes' rows directly on the database members."""

from __future__ import annotations

from collections.abc import Iterable

from fournines import hosts
from fournines.clients.probes import Probe
from fournines.hosts import Host

_CLIENT = ("mariadb", "-N", "-B", "--connect-timeout=5")
# Makes the member apply everything that the cluster has committed before it answers.
_WAIT = "SET SESSION wsrep_sync_wait = 1;"


def ids(member: Host, probes: Iterable[Probe]) -> dict[str, set[str]]:
    """Write probe -> ids of its rows on that member. Raises HostError."""
    by_probe = {probe.name: probe.rows for probe in probes if probe.rows}
    output = _sql(member, _WAIT, *(rows.select(name) for name, rows in by_probe.items()))
    found: dict[str, set[str]] = {name: set() for name in by_probe}
    for line in output.splitlines():
        name, _, row = line.partition("\t")
        found[name].add(row)
    return found


def remove(member: Host, probes: Iterable[Probe]) -> int:
    """Delete all rows that these probes ever created, through that member. Returns the count. Raises HostError."""
    count = "SELECT ROW_COUNT();"
    statements = [rows.delete() + count for probe in probes if (rows := probe.rows)]
    return sum(int(line) for line in _sql(member, *statements).split())


def _sql(member: Host, *statements: str) -> str:
    return hosts.run(member, list(_CLIENT), stdin="\n".join(statements) + "\n", timeout=60)
