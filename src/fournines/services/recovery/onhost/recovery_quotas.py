"""Cinder's quota usage. It is a counter beside the resources, so an interrupted request leaves it wrong."""

from collections.abc import Iterator
from functools import partial
from itertools import groupby
from operator import itemgetter

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_leaks import LEAKED
from fournines.services.recovery.onhost.recovery_rule import Operation

QUOTA_SYNC = "/usr/local/lib/fournines/cinder_quota_sync.py"
# The sums are those of Cinder's `_sync_*` functions. A volume type's usage drifts only together with the total.
# One statement, so that it reads one snapshot. A request in progress holds a reservation.
_DRIFT = """
SELECT u.project_id, u.resource, u.in_use - COALESCE(SUM(CASE u.resource
    WHEN actual.counter THEN actual.number WHEN actual.size_counter THEN actual.size END), 0) drift
FROM quota_usages u LEFT JOIN (
    SELECT project_id, 'volumes' counter, COUNT(*) number, 'gigabytes' size_counter, SUM(size) size
    FROM volumes WHERE deleted = 0 AND use_quota GROUP BY project_id
    UNION ALL SELECT project_id, 'snapshots', COUNT(*), 'gigabytes', SUM(volume_size) * %s
    FROM snapshots WHERE deleted = 0 AND use_quota GROUP BY project_id
    UNION ALL SELECT project_id, 'backups', COUNT(*), 'backup_gigabytes', SUM(size)
    FROM backups WHERE deleted = 0 GROUP BY project_id
    UNION ALL SELECT project_id, 'groups', COUNT(*), NULL, 0
    FROM `groups` WHERE deleted = 0 GROUP BY project_id
) actual ON actual.project_id = u.project_id
WHERE u.deleted = 0 AND u.resource IN ('volumes', 'snapshots', 'gigabytes', 'backups', 'backup_gigabytes', 'groups')
    AND u.project_id NOT IN (SELECT project_id FROM reservations WHERE deleted = 0)
GROUP BY u.id, u.project_id, u.resource, u.in_use HAVING drift <> 0 ORDER BY u.project_id, u.resource
"""


def reservations(access: Access) -> Iterator[Operation]:
    """They would count against the quota for a day. Whether they were used is unknown, so the usage is recounted."""
    query = (
        "SELECT project_id, MAX(id) last FROM reservations WHERE deleted = 0 AND project_id NOT IN"
        " (SELECT project_id FROM volumes WHERE deleted = 0 AND status IN ('extending', 'retyping'))"
        " GROUP BY project_id"
    )
    for row in access.rows("cinder", query):
        project, action = row["project_id"], partial(_release, access, row)
        remedy = "release it, and recount the usage"
        yield Operation(("cinder",), "quota", project, "reserved", str(row["last"]), remedy, action, project=project)


def usages(access: Access) -> Iterator[Operation]:
    """A deletion whose reservation fails, as on a lost database connection, goes ahead and never frees the quota."""
    snapshots_count = not access.options("cinder").getboolean("DEFAULT", "no_snapshot_gb_quota", fallback=False)
    for project, rows in groupby(access.rows("cinder", _DRIFT, snapshots_count), itemgetter("project_id")):
        # Unlike the usage, the drift stays the same while the project is busy.
        drift = ", ".join(f"{row['resource']} {row['drift']}" for row in rows)
        action = partial(_recount, access, project)
        yield Operation(("cinder",), "quota", project, LEAKED, drift, "recount the usage", action, project=project)


def _release(access: Access, row: Row) -> None:
    """The emptied rows stay until the recount has succeeded."""
    rows, values = "deleted = 0 AND project_id = %s AND id <= %s", (row["project_id"], row["last"])
    access.rows("cinder", f"UPDATE reservations SET delta = 0 WHERE {rows}", *values)
    _recount(access, row["project_id"])
    access.rows("cinder", f"UPDATE reservations SET deleted = 1, deleted_at = UTC_TIMESTAMP() WHERE {rows}", *values)


def _recount(access: Access, project: str) -> None:
    access.manage("cinder", "python3", QUOTA_SYNC, project)
