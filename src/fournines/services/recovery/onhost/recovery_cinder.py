"""Cinder's interrupted operations. The outcomes are those of Cinder's own cleanup when a daemon starts.

Its `workers/cleanup` API does not suffice: it knows no backups, extensions, snapshot deletions, or requests that were
lost before a daemon claimed them.
"""

import json
from collections.abc import Callable, Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rule import Operation, Queue

_Remedy = tuple[str, Callable[[], object] | None]
_ATTACHED = (
    "EXISTS (SELECT 1 FROM volume_attachment a"
    " WHERE a.volume_id = v.id AND a.deleted = 0 AND a.attach_status = 'attached') attached"
)
_NO_BACKUP = (
    "NOT EXISTS (SELECT 1 FROM backups b WHERE b.deleted = 0"
    " AND (b.status = 'creating' AND b.volume_id = v.id OR b.status = 'restoring' AND b.restore_volume_id = v.id))"
)
"""A backup's own recovery releases its volume and snapshot."""
_BACKEND = "COALESCE(v.cluster_name, v.host) backend"
_FAILS = ("creating", "downloading", "restoring-backup", "reverting", "error_deleting")
_RETURNS = ("uploading", "backing-up")


def volumes(access: Access) -> Iterator[Operation]:
    """Temporary volumes and migrations belong to requests that do not name them."""
    query = (
        f"SELECT v.*, {_BACKEND}, {_ATTACHED} FROM volumes v WHERE v.deleted = 0 AND v.status IN %s AND v.use_quota"
        f" AND COALESCE(v.migration_status, '') IN ('', 'none', 'success', 'error') AND {_NO_BACKUP}"
    )
    for row in access.rows("cinder", query, (*_FAILS, *_RETURNS, "deleting", "extending", "retyping")):
        related = ("source_volid", "snapshot_id", "group_id", "consistencygroup_id")
        yield _operation("volume", row, _volume_remedy(access, row), related)


def _volume_remedy(access: Access, row: Row) -> _Remedy:
    if row["status"] == "deleting":
        # Cinder accepted the deletion, so any snapshot is part of it.
        path = f"/volumes/{row['id']}?force=true&cascade=true"
        return "finish the deletion", partial(access.request, "cinder", "DELETE", path)
    if row["status"] in _FAILS:
        return _reset(access, "volumes", row["id"], "error")
    if row["status"] in _RETURNS:
        return _reset(access, "volumes", row["id"], _idle_status(row))
    backend = (row["host"] or "").partition("@")[2].partition("#")[0]
    if row["status"] == "extending" and backend in access.config["rbd_backends"]:
        return "record the size that it has in Ceph", partial(_adopt_size, access, row, backend)
    if row["status"] == "retyping" and backend in access.config["rbd_backends"]:
        # Without a migration, the RBD driver changes no data.
        return _reset(access, "volumes", row["id"], _idle_status(row))
    return "check it on its backend, then use openstack volume set --state", None


def _adopt_size(access: Access, row: Row, backend: str) -> None:
    """With a size below the real one, a later extension would truncate the image."""
    options = access.options("cinder")[backend]
    image = f"{options['rbd_pool']}/volume-{row['_name_id'] or row['id']}"
    size = json.loads(access.rbd(options["rbd_user"], "info", "--format=json", image))["size"]
    changes = {"size": max(row["size"], size >> 30), "status": _idle_status(row)}
    access.update("cinder", "volumes", _unchanged(row), changes)


def snapshots(access: Access) -> Iterator[Operation]:
    query = (
        f"SELECT s.*, {_BACKEND} FROM snapshots s JOIN volumes v ON v.id = s.volume_id WHERE s.deleted = 0"
        " AND s.status IN ('creating', 'deleting', 'error_deleting', 'backing-up', 'restoring')"
        f" AND v.status NOT IN ('deleting', 'reverting') AND {_NO_BACKUP}"
    )
    for row in access.rows("cinder", query):
        intact = row["status"] in ("backing-up", "restoring")
        remedy = _reset(access, "snapshots", row["id"], "available" if intact else "error")
        if row["status"] == "deleting":
            remedy = "finish the deletion", partial(_force_delete, access, "snapshots", row["id"])
        yield _operation("snapshot", row, remedy, ("volume_id", "group_snapshot_id", "cgsnapshot_id"))


def backups(access: Access) -> Iterator[Operation]:
    remedies = {
        "creating": "set it to error, and release its volume",
        "restoring": "set it to available, and the half-written volume to error_restoring",
        "deleting": "finish the deletion",
        "error_deleting": "set it to error",
    }
    query = (
        f"SELECT b.*, {_BACKEND}, {_ATTACHED} FROM backups b LEFT JOIN volumes v ON v.id = b.volume_id"
        " AND b.status = 'creating' WHERE b.deleted = 0 AND b.status IN %s"
    )
    for row in access.rows("cinder", query, tuple(remedies)):
        queues = [Queue("cinder", f"cinder-backup.{row['host']}", host=row["host"])] if row["host"] else []
        remedy = remedies[row["status"]], partial(_end_backup, access, row)
        if row["status"] == "deleting" and (other := _endangered_backup(access, row)):
            reason = f"deleting it would erase the data of backup {other}"
            remedy = f"set it to error: {reason}", partial(_end_backup, access, row, f"Delete it last: {reason}.")
        yield _operation("backup", row, remedy, (), *queues)


def _endangered_backup(access: Access, row: Row) -> str | None:
    """If Cinder's Ceph driver cannot find the image of a backup that it deletes, it erases `volume-ID.backup.base`.
    That holds the backup of one of the volume's snapshots."""
    query = (
        "SELECT id FROM backups WHERE deleted = 0 AND volume_id = %s AND container = %s AND snapshot_id IS NOT NULL"
        " AND status IN ('creating', 'available', 'restoring') AND service LIKE %s"
    )
    others = access.rows("cinder", query, row["volume_id"], row["container"], "%ceph%")
    if not others:
        return None
    image = f"volume-{row['volume_id']}.backup.{row['id']}"
    if row["service_metadata"]:
        image = json.loads(row["service_metadata"])["base"]
    user = access.options("cinder")["DEFAULT"]["backup_ceph_user"]
    return None if image in access.rbd(user, "ls", row["container"]).splitlines() else others[0]["id"]


def _end_backup(access: Access, row: Row, refusal: str = "") -> None:
    """The API's reset ignores a backup that no daemon has begun. The backup changes last, so that a retry finds it.

    `refusal`: why a deletion is not repeated.
    """
    if row["host"] in access.config["hosts"]:
        # A returning host would run the dead daemon's requests, and overwrite the volume's later status.
        with access.broker("cinder") as connection, connection.channel() as channel:
            queue, messages, consumers = channel.queue_declare(f"cinder-backup.{row['host']}", passive=True)
            if messages and not consumers:
                channel.queue_purge(queue)
    if row["status"] == "restoring":
        for status in ("restoring-backup", "creating"):
            _release(access, "volumes", row["restore_volume_id"], status, "error_restoring")
        access.update("cinder", "backups", _unchanged(row), {"status": "available"})
        return
    if row["status"] == "creating":
        for table, temporary in (("volumes", row["temp_volume_id"]), ("snapshots", row["temp_snapshot_id"])):
            if access.rows("cinder", f"SELECT id FROM {table} WHERE deleted = 0 AND id = %s", temporary):
                _force_delete(access, table, temporary)
        if row["snapshot_id"]:
            _release(access, "snapshots", row["snapshot_id"], "backing-up", "available")
        else:
            _release(access, "volumes", row["volume_id"], "backing-up", _idle_status(row))
    reason = refusal or row["fail_reason"] or "The operation was interrupted."
    access.update("cinder", "backups", _unchanged(row), {"status": "error", "fail_reason": reason})
    if row["status"] == "deleting" and not refusal:
        access.request("cinder", "DELETE", f"/backups/{row['id']}")


def _operation(kind: str, row: Row, remedy: _Remedy, related: tuple[str, ...], *queues: Queue) -> Operation:
    if backend := (row["backend"] or "").partition("#")[0]:
        queues += (Queue("cinder", f"cinder-volume.{backend}.{backend.partition('@')[0]}"),)
    return Operation(
        *(("cinder",), kind, row["id"], row["status"], str(row["updated_at"]), *remedy),
        project=row["project_id"],
        related=tuple(row[column] for column in related),
        queues=(Queue("cinder", "cinder-scheduler"), *queues),
    )


def _idle_status(row: Row) -> str:
    return "in-use" if row["attached"] else "available"


def _unchanged(row: Row) -> Row:
    return {column: row[column] for column in ("id", "status", "updated_at")}


def _reset(access: Access, table: str, resource: str, status: str) -> _Remedy:
    body = {"os-reset_status": {"status": status}}
    return f"set it to {status}", partial(access.request, "cinder", "POST", f"/{table}/{resource}/action", body)


def _force_delete(access: Access, table: str, resource: str) -> None:
    access.request("cinder", "POST", f"/{table}/{resource}/action", {"os-force_delete": {}})


def _release(access: Access, table: str, resource: str, old: str, new: str) -> None:
    if access.rows("cinder", f"SELECT id FROM {table} WHERE id = %s AND status = %s", resource, old):
        access.update("cinder", table, {"id": resource, "status": old}, {"status": new})
