"""Glance's interrupted uploads and imports. No API changes an image's status."""

import json
from collections.abc import Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rule import Operation


def images(access: Access) -> Iterator[Operation]:
    # An import has no marker. Glance itself gives its lock up after an hour without progress.
    query = (
        "SELECT id, status, owner, updated_at FROM images i WHERE deleted = 0 AND (status = 'saving'"
        " OR status = 'importing' AND NOT EXISTS (SELECT 1 FROM tasks t WHERE t.image_id = i.id"
        " AND t.updated_at > UTC_TIMESTAMP() - INTERVAL 1 HOUR))"
    )
    for row in access.rows("glance", query):
        yield Operation(
            *(("glance",), "image", row["id"], row["status"], str(row["updated_at"])),
            remedy="delete the partial data, and set it to queued",
            action=partial(_requeue, access, row),
            automatic=row["status"] == "saving",
            project=row["owner"] or "",
        )


def _requeue(access: Access, row: Row) -> None:
    if access.options("glance").has_section("ceph"):
        store = access.options("glance")["ceph"]
        user, pool = store["rbd_store_user"], store["rbd_store_pool"]
        if row["id"] in access.rbd(user, "ls", pool).split() and is_partial(access, user, f"{pool}/{row['id']}"):
            # Fails while a client has the image open. Ceph forgets a dead one after 30 s.
            access.rbd(user, "rm", "--no-progress", f"{pool}/{row['id']}")
    access.update("glance", "images", row, {"status": "queued"})


def is_partial(access: Access, user: str, image: str) -> bool:
    """Glance snapshots a complete upload. That may have been acknowledged before the database was restored."""
    return not json.loads(access.rbd(user, "snap", "ls", "--all", "--format=json", image))
