"""Glance's interrupted uploads and imports. No API changes an image's status."""

import json
from collections.abc import Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rbd import is_headless, remove, trash
from fournines.services.recovery.onhost.recovery_rule import Operation

STAGED_HOURS = 6
"""Staged data that is not imported expires after this time."""
_IMPORT_PROPERTIES = ("os_glance_stage_host", "os_glance_import_task", "os_glance_importing_to_stores")
_COMPLETE = "fournines.complete"


def images(access: Access) -> Iterator[Operation]:
    # An image stays `uploading` until it is imported. Glance records the host once it has all the data.
    staged = "SELECT 1 FROM image_properties p WHERE p.image_id = i.id AND p.deleted = 0 AND p.name = %s"
    # Daemons of earlier releases do not mark their imports. A task that copies data reports each minute.
    progress = "SELECT 1 FROM tasks t WHERE t.image_id = i.id AND t.updated_at > UTC_TIMESTAMP() - INTERVAL 5 MINUTE"
    query = (
        "SELECT id, status, owner, updated_at FROM images i WHERE deleted = 0 AND (status = 'saving'"
        f" OR status = 'importing' AND NOT EXISTS ({progress}) OR status = 'uploading'"
        f" AND (NOT EXISTS ({staged}) OR updated_at < UTC_TIMESTAMP() - INTERVAL {STAGED_HOURS} HOUR))"
    )
    for row in access.rows("glance", query, "os_glance_stage_host"):
        yield Operation(
            *(("glance",), "image", row["id"], row["status"], str(row["updated_at"])),
            remedy="discard its data, and set it to queued",
            action=partial(_requeue, access, row),
            project=row["owner"] or "",
        )


def _requeue(access: Access, row: Row) -> None:
    if access.options("glance").has_section("ceph"):
        store = access.options("glance")["ceph"]
        user, pool = store["rbd_store_user"], store["rbd_store_pool"]
        image, stored = f"{pool}/{row['id']}", row["id"] in access.rbd(user, "ls", pool).split()
        # Glance refuses an upload while an RBD image has its name.
        if stored and (_is_partial(access, user, image) or _never_registered(access, row["id"])):
            discard_upload(access, user, image)
    access.update("glance", "images", row, {"status": "queued", "size": None, "virtual_size": None})
    # The task's lock would refuse another import for an hour.
    query = "SELECT id, value FROM image_properties WHERE deleted = 0 AND image_id = %s AND name IN %s"
    for each in access.rows("glance", query, row["id"], _IMPORT_PROPERTIES):
        access.update("glance", "image_properties", each, {"deleted": 1})


def discard_upload(access: Access, user: str, image: str) -> None:
    """A complete one stays in the trash until Glance's daily purge finds it expired."""
    if _is_partial(access, user, image):
        remove(access, user, image)
    else:
        # If the move fails after the snapshot is gone, the retry must not take the upload for a partial one.
        access.rbd(user, "image-meta", "set", image, _COMPLETE, "true")
        trash(access, user, image, keep_snapshots=False)


def _never_registered(access: Access, image_id: str) -> bool:
    """A restore can undo the registration of an acknowledged upload. It also recreates the table, so a row that is
    newer than its table was never restored."""
    table_created = (
        "SELECT CONVERT_TZ(create_time, @@time_zone, '+00:00') FROM information_schema.tables"
        " WHERE table_schema = DATABASE() AND table_name = 'images'"
    )
    located = "SELECT 1 FROM image_locations l WHERE l.image_id = i.id AND l.deleted = 0"
    query = f"SELECT id FROM images i WHERE id = %s AND created_at > ({table_created}) AND NOT EXISTS ({located})"
    return bool(access.rows("glance", query, image_id))


def _is_partial(access: Access, user: str, image: str) -> bool:
    """Glance snapshots a complete upload, and then registers it in the database."""
    if is_headless(access, user, image):
        return True
    snapshots = json.loads(access.rbd(user, "snap", "ls", "--all", "--format=json", image))
    return not snapshots and _COMPLETE not in access.rbd(user, "image-meta", "list", image)
