"""RBD images and allocations that no database knows.

After a restore these are customers' newest data, so an operator must confirm, and images only go to the trash. A
restore can lose a row, but never marks one as deleted: the disk of a guest with such a row needs no confirmation. Each
listing precedes its query, because a row is created before what it describes.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, timestamp
from fournines.services.recovery.onhost.recovery_glance import discard_upload
from fournines.services.recovery.onhost.recovery_rbd import destroy, header, remove, trash
from fournines.services.recovery.onhost.recovery_rule import Operation

LEAKED = "leaked"
_UUID = "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"


def volume_data(access: Access) -> Iterator[Operation]:
    options = access.options("cinder")
    pools = {options[each]["rbd_pool"]: options[each]["rbd_user"] for each in access.config["rbd_backends"]}
    for pool, user in pools.items():
        found = _listing(access, "cinder", user, pool, f"volume-({_UUID})")
        query = "SELECT id FROM volumes WHERE deleted = 0 UNION SELECT _name_id FROM volumes WHERE deleted = 0"
        for each in _unknown(access, user, found, _ids(access, "cinder", query)):
            yield _with_owner(access, each, "SELECT project_id project FROM volumes WHERE id = %s")
    user, pool = (options["DEFAULT"][f"backup_ceph_{key}"] for key in ("user", "pool"))
    found = _listing(access, "cinder", user, pool, rf"volume-{_UUID}\.backup\.({_UUID})")
    rows = access.rows("cinder", "SELECT id, service_metadata FROM backups WHERE deleted = 0")
    for each in _unknown(access, user, found, set(re.findall(_UUID, str(rows)))):
        yield _with_owner(access, each, "SELECT project_id project FROM backups WHERE id = %s")


def image_data(access: Access) -> Iterator[Operation]:
    store = access.options("glance")["ceph"]
    user, pool = store["rbd_store_user"], store["rbd_store_pool"]
    found = _listing(access, "glance", user, pool, f"({_UUID})")
    # A queued image has no data, unless Nova is cloning a server's disk for it.
    of_server = "SELECT image_id FROM image_properties WHERE name = 'instance_uuid'"
    # A location can name an RBD image other than the image's own.
    query = (
        f"SELECT id FROM images WHERE status <> 'deleted' AND (status <> 'queued' OR id IN ({of_server}))"
        " UNION SELECT value FROM image_locations WHERE deleted = 0"
    )
    for each in _unknown(access, user, found, set(re.findall(_UUID, " ".join(_ids(access, "glance", query))))):
        query = "SELECT id FROM images WHERE id = %s AND status = 'deleted' AND checksum IS NULL"
        if access.rows("glance", query, each.related[0]):
            action = partial(discard_upload, access, user, each.id)
            yield replace(each, remedy="discard this failed upload of a deleted image", action=action, automatic=True)
        else:
            yield _with_owner(access, each, "SELECT owner project FROM images WHERE id = %s")


def guest_data(access: Access) -> Iterator[Operation]:
    user = access.options("cinder")[access.config["rbd_backends"][0]]["rbd_user"]
    found = _listing(access, "nova", user, access.config["guest_pool"], rf"({_UUID})_disk(?:\.[\w.]+)?")
    # While a guest's host is down, Nova deletes only its records. That host would remove the disk if it returned.
    query = "SELECT project_id FROM instances WHERE uuid = %s AND deleted <> 0"
    for each in _unknown(access, user, found, _consumers(access)):
        rows = [
            row for cell in access.config["cells"] for row in access.rows("nova", query, each.related[0], cell=cell)
        ]
        if rows and not each.automatic:
            action = partial(destroy, access, user, each.id)
            remedy = "delete this disk of a deleted guest"
            yield replace(each, remedy=remedy, action=action, automatic=True, project=rows[0]["project_id"] or "")
        else:
            yield each


def allocations(access: Access) -> Iterator[Operation]:
    found = access.rows("placement", "SELECT DISTINCT consumer_id FROM allocations")
    for each in sorted({row["consumer_id"] for row in found} - _consumers(access)):
        action = partial(access.request, "placement", "DELETE", f"/allocations/{each}")
        leak = Operation(("nova",), "allocation", each, LEAKED, "", "delete it", action, automatic=False)
        query = (
            "SELECT p.external_id project, c.created_at FROM consumers c JOIN projects p ON p.id = c.project_id"
            " WHERE c.uuid = %s"
        )
        for row in access.rows("placement", query, each):
            leak = replace(leak, project=row["project"], created=timestamp(row["created_at"]))
        yield leak


def _with_owner(access: Access, leak: Operation, query: str) -> Operation:
    """A deleted row names the owner until it is purged."""
    rows = access.rows(leak.services[0], query, leak.related[0])
    return replace(leak, project=rows[0]["project"] or "") if rows else leak


def _consumers(access: Access) -> set[str]:
    """Guests and migrations. Raises if a cell is down."""
    known = _ids(access, "nova", "SELECT instance_uuid id FROM nova_api.build_requests")
    query = "SELECT uuid id FROM instances WHERE deleted = 0 UNION SELECT uuid FROM migrations WHERE deleted = 0"
    return known.union(*(_ids(access, "nova", query, cell) for cell in access.config["cells"]))


def _ids(access: Access, service: str, query: str, cell: str = "") -> set[str]:
    return {row["id"] for row in access.rows(service, query, cell=cell)}


def _listing(access: Access, service: str, user: str, pool: str, pattern: str) -> list[Operation]:
    return [
        Operation(
            *((service,), "RBD image", f"{pool}/{name}", LEAKED, "", "move it to Ceph's trash"),
            action=partial(trash, access, user, f"{pool}/{name}"),
            automatic=False,
            related=(match[1],),
        )
        for name in access.rbd(user, "ls", pool).splitlines()
        if (match := re.fullmatch(pattern, name))
    ]


def _unknown(access: Access, user: str, found: list[Operation], known: set[str]) -> Iterator[Operation]:
    for each in (it for it in found if it.related[0] not in known):
        if stored := header(access, user, each.id):
            yield replace(each, size=stored.size, created=stored.created)
        else:
            action = partial(remove, access, user, each.id)
            yield replace(each, remedy="delete this name without data", action=action, automatic=True)
