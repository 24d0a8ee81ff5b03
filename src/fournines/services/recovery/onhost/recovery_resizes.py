"""What is left of a resize that was neither confirmed nor reverted, because its guest's state was reset.

Instance HA and recovery reset states, and so may an administrator. Nova then keeps the migration record and the
snapshot of the root disk.
"""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import partial

from fournines.services.openstack.patches.onhost.nova_resize import SNAPSHOT
from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_leaks import LEAKED
from fournines.services.recovery.onhost.recovery_nova import LIVING, on_hosts_of
from fournines.services.recovery.onhost.recovery_rbd import TRASH_DAYS, is_headless, remove_snapshot, snapshots
from fournines.services.recovery.onhost.recovery_rule import Operation

_RESIZE = "migration_type IN ('resize', 'migration')"
_ABANDONED = f"""
SELECT m.id, m.uuid, m.instance_uuid, m.updated_at, i.project_id
FROM migrations m JOIN instances i ON i.uuid = m.instance_uuid
WHERE m.deleted = 0 AND i.deleted = 0 AND m.status = 'finished' AND m.{_RESIZE} AND m.uuid IS NOT NULL
AND NOT COALESCE(m.cross_cell_move, 0) AND (
    i.vm_state <> 'resized' AND COALESCE(i.task_state, '') <> 'resize_finish'
    OR EXISTS (SELECT 1 FROM migrations n WHERE n.instance_uuid = i.uuid AND n.id > m.id AND n.status = 'finished'))
"""
_UNCONFIRMED = f"""
SELECT i.uuid, i.project_id, i.host, i.updated_at,
    m.id migration, m.status, m.updated_at ended_at, m.source_compute, m.dest_compute
FROM (SELECT MAX(id) id FROM migrations WHERE deleted = 0 AND {_RESIZE} GROUP BY instance_uuid) latest
JOIN migrations m ON m.id = latest.id JOIN instances i ON i.uuid = m.instance_uuid
WHERE m.status <> 'confirmed' AND NOT COALESCE(m.cross_cell_move, 0)
AND i.deleted = 0 AND i.task_state IS NULL AND i.vm_state <> 'resized' AND i.host IN ({LIVING})
AND NOT (COALESCE(i.locked, 0) AND EXISTS (SELECT 1 FROM instance_system_metadata s
    WHERE s.instance_uuid = i.uuid AND s.deleted = 0 AND s.`key` = 'locked_reason' AND s.value LIKE %s))
"""
_LOCKED_BY_RESTORE = "nines restore:%"
"""The restored rows may not know the guest's latest resize."""


def abandoned_resizes(access: Access, cell: str) -> Iterator[Operation]:
    """Nova confirms and reverts a guest's first `finished` migration. It would take this one for the next resize, and
    send the request to the old hosts."""
    for row in access.rows("nova", _ABANDONED, cell=cell):
        yield Operation(
            services=("nova",),
            kind="migration",
            id=row["uuid"],
            state="finished",
            version=str(row["updated_at"]),
            remedy=f"close this abandoned resize of server {row['instance_uuid']}",
            action=partial(_close, access, cell, row),
            project=row["project_id"],
        )


def _close(access: Access, cell: str, migration: Row) -> None:
    """The migration holds the old flavor's resources. Its status changes last, so that a retry finds it."""
    path = f"/allocations/{migration['uuid']}"
    if access.request("placement", "GET", path)["allocations"]:
        access.request("placement", "DELETE", path)
    access.update("nova", "migrations", {"id": migration["id"], "status": "finished"}, {"status": "error"}, cell)


def leftover_snapshots(access: Access, cell: str, clean: set[int]) -> Iterator[Operation]:
    """`clean`: the migrations that are known to have left no snapshot. This adds to it."""
    rows = access.rows("nova", _UNCONFIRMED, _LOCKED_BY_RESTORE, cell=cell)
    guests = [row for row in rows if row["migration"] not in clean]
    if not guests:
        return
    user = access.options("cinder")[access.config["rbd_backends"][0]]["rbd_user"]
    pool = access.config["guest_pool"]
    disks = {f"{pool}/{name}" for name in access.rbd(user, "ls", pool).splitlines()}
    for guest in guests:
        disk = f"{pool}/{guest['uuid']}_disk"
        exists = disk in disks and not is_headless(access, user, disk)
        snapshot_id = snapshots(access, user, disk).get(SNAPSHOT) if exists else None
        if snapshot_id is None:
            clean.add(guest["migration"])
            continue
        needed = _may_be_half_reverted(guest)
        found = Operation(
            services=("nova",),
            kind="RBD snapshot",
            id=f"{disk}@{SNAPSHOT}",
            state=LEAKED,
            version=f"{snapshot_id} {guest['updated_at']}",
            remedy="delete it; check the disk first, whose revert was interrupted" if needed else "delete it",
            action=partial(remove_snapshot, access, user, disk, snapshot_id),
            automatic=not needed,
            related=(guest["uuid"],),
        )
        yield on_hosts_of(access, cell, guest, found, guest["source_compute"], guest["dest_compute"])


def _may_be_half_reverted(guest: Row) -> bool:
    """Nova records `reverted` before it rolls the disk back, which is not atomic. The snapshot may then be the only
    consistent copy, so it stays as long as an image in the trash."""
    if guest["status"] != "reverted":
        return False
    return datetime.now(UTC) - guest["ended_at"].replace(tzinfo=UTC) < timedelta(days=TRASH_DAYS)
