"""SQL that finds daemons on hosts that were removed from the cloud file.

Nova and Cinder keep a row for each, which would stay `down` forever. A daemon that is still running blocks the apply,
since the other hosts would no longer accept its connections.
"""

from __future__ import annotations

from fournines.model.cloud import Cloud
from fournines.services.pacemaker import managed


def names(cloud: Cloud, *services: str) -> str:
    """The host names under which these services' daemons register, as an SQL list."""
    present = (name for name in services if name in cloud.services)
    hosts = {managed.host_name(cloud, name, host) for name in present for host in cloud.services[name].hosts}
    return ", ".join(f"'{host}'" for host in sorted(hosts) or ("",))


def stale(cloud: Cloud, columns: str, table: str, heartbeat: str, *services: str) -> str:
    """Selects the daemons outside the hosts of `services` whose `heartbeat` column is older than `service_down`.
    Nova's APIs have rows too, and never send a heartbeat."""
    return (
        f"SELECT {columns} FROM {table} s"
        f" WHERE s.deleted = 0 AND SUBSTRING_INDEX(s.host, '@', 1) NOT IN ({names(cloud, *services)})"
        f" AND COALESCE(s.{heartbeat}, s.created_at) < UTC_TIMESTAMP() - INTERVAL {cloud.timers.service_down} SECOND"
    )


def running(cloud: Cloud, table: str, heartbeat: str, down: float, binary: str, service: str) -> str:
    """`TABLE s WHERE ...` for `binary` daemons outside the hosts of `service`, with a heartbeat in `down` seconds."""
    return (
        f"{table} s WHERE s.`binary` = '{binary}' AND s.host NOT IN ({names(cloud, service)})"
        f" AND s.{heartbeat} > UTC_TIMESTAMP() - INTERVAL {down:g} SECOND"
    )
