"""Daemons of which their service has heard nothing for too long. They run, and have a connection to the broker, so that
their own health check finds nothing wrong; and yet they are given no work.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from fournines.services import Remark, Said


def query(table: str, seen: str, down: float) -> str:
    """For `_database.facts`, as `silent`. `seen`: the column that tells when each was heard last; `down`: after so many
    seconds it is given no work. Twice as long, for one that was just started may not have said a word yet."""
    return (
        # Cinder's volume managers are host@backend.
        f"SELECT CONCAT(`binary`, ' on ', SUBSTRING_INDEX(host, '@', 1)), {seen} FROM {table}"
        f" WHERE {seen} < UTC_TIMESTAMP() - INTERVAL {2 * down:g} SECOND"
    )


def ages(table: str, seen: str) -> str:
    """SQL that gives unit, host and seconds of silence of all."""
    return (
        "SELECT CONCAT(`binary`, '.service'), SUBSTRING_INDEX(host, '@', 1),"
        f" TIMESTAMPDIFF(SECOND, {seen}, UTC_TIMESTAMP()) FROM {table} WHERE NOT deleted"
    )


def remarks(service: str, facts: Mapping[str, Said], *moved: str) -> Iterable[Remark]:
    """Of those whose hosts answer; others are told of as hosts. `moved`: the host of those that Pacemaker moves."""
    there = {host for said in facts.values() for host, told in said.items() if told} | {*moved}
    known = {daemon for told in facts[service].values() for daemon in told.get("silent", ())}
    if found := sorted(daemon for daemon in known if daemon.rpartition(" ")[2] in there):
        text = f"{service} has not heard of {', '.join(found)} for too long, and gives no work there: nines logs HOST"
        yield Remark(text, trouble=True)
