"""Daemons on hosts that left the spec. Nova and Cinder keep a row of each, which would be down for ever. Those that
still work are in the way: others would no longer let their hosts in.
"""

from __future__ import annotations

from fournines.model.cloud import Cloud


def names(cloud: Cloud, *services: str) -> str:
    """The hosts of these services, as a list in SQL."""
    hosts = {host.name for name in services if name in cloud.services for host in cloud.services[name].hosts}
    return ", ".join(f"'{host}'" for host in sorted(hosts) or ("",))


def rows(cloud: Cloud, what: str, table: str, seen: str, *services: str) -> str:
    """SQL that selects `what` of those that have been silent for as long as a daemon may be. `seen`: the column that
    tells when each was heard last. `services`: whose hosts stay."""
    return (
        f"SELECT {what} FROM {table} s"
        f" WHERE s.deleted = 0 AND SUBSTRING_INDEX(s.host, '@', 1) NOT IN ({names(cloud, *services)})"
        f" AND s.{seen} < UTC_TIMESTAMP() - INTERVAL {cloud.timers.service_down} SECOND"
    )


def working(cloud: Cloud, table: str, seen: str, down: float, binary: str, service: str) -> str:
    """The end of a query of `table` as `s`: those of one daemon that were heard of, on hosts without that service."""
    return (
        f"{table} s WHERE s.`binary` = '{binary}' AND s.host NOT IN ({names(cloud, service)})"
        f" AND s.{seen} > UTC_TIMESTAMP() - INTERVAL {down:g} SECOND"
    )
