"""Glance's interrupted uploads and imports. No API changes an image's status."""

import json
import re
from collections.abc import Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rule import Operation

STAGED_HOURS = 6
"""Staged data that is not imported expires after this time."""
_IMPORT_PROPERTIES = ("os_glance_stage_host", "os_glance_import_task", "os_glance_importing_to_stores")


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
            remedy="delete the partial data, and set it to queued",
            action=partial(_requeue, access, row),
            project=row["owner"] or "",
        )


def _requeue(access: Access, row: Row) -> None:
    if access.options("glance").has_section("ceph"):
        store = access.options("glance")["ceph"]
        user, pool = store["rbd_store_user"], store["rbd_store_pool"]
        if row["id"] in access.rbd(user, "ls", pool).split() and is_partial(access, user, f"{pool}/{row['id']}"):
            # Fails while a client has the image open. Ceph forgets a dead one after 30 s.
            access.rbd(user, "rm", "--no-progress", f"{pool}/{row['id']}")
    access.update("glance", "images", row, {"status": "queued", "size": None, "virtual_size": None})
    # The task's lock would refuse another import for an hour.
    query = "SELECT id, value FROM image_properties WHERE deleted = 0 AND image_id = %s AND name IN %s"
    for each in access.rows("glance", query, row["id"], _IMPORT_PROPERTIES):
        access.update("glance", "image_properties", each, {"deleted": 1})


def is_partial(access: Access, user: str, image: str) -> bool:
    """Glance snapshots a complete upload. That may have been acknowledged before the database was restored."""
    return is_headless(access, user, image) or not json.loads(
        access.rbd(user, "snap", "ls", "--all", "--format=json", image)
    )


def is_headless(access: Access, user: str, image: str) -> bool:
    """Whether a listed RBD image does not open. librbd lists an image before it writes the header, and removes the
    header first, so a client that dies in between leaves a name without data. Only `rbd rm` works on it."""
    try:
        access.rbd(user, "info", "--format=json", image)
    except RuntimeError as error:
        if re.search(r"error opening image \S+: \(2\) ", str(error)):
            return True
        raise
    return False
