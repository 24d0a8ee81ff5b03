"""RBD images and allocations that no database knows.

After a restore these are customers' newest data, so an operator must confirm, and images only go to the trash. A
restore can lose a row, but never marks one as deleted: a guest or volume with such a row needs no confirmation. Each
listing precedes its query, because a row is created before what it describes.
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, timestamp
from fournines.services.recovery.onhost.recovery_glance import discard_upload
from fournines.services.recovery.onhost.recovery_rbd import destroy, has_clones, header, remove, snapshots, trash
from fournines.services.recovery.onhost.recovery_rule import Operation

LEAKED = "leaked"
_UUID = "[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_VOLUMES = "SELECT id FROM volumes WHERE deleted = 0 UNION SELECT _name_id FROM volumes WHERE deleted = 0"
_INTERNAL_SNAPSHOT = r".*\.clone_snap|backup\..*\.snap\..*"


def volume_data(access: Access) -> Iterator[Operation]:
    for pool, user in _volume_pools(access).items():
        found = _listing(access, "cinder", user, pool, f"volume-({_UUID})")
        for each in _unknown(access, user, found, _ids(access, "cinder", _VOLUMES)):
            yield _with_owner(access, each, "SELECT project_id project FROM volumes WHERE id = %s")


def deleted_volumes(access: Access) -> Iterator[Operation]:
    """Cinder only renames a deleted volume that was ever cloned. Cinder 26 does not remove it with its last clone."""
    query = "SELECT project_id FROM volumes WHERE deleted <> 0 AND (id = %s OR _name_id = %s)"
    for pool, user in _volume_pools(access).items():
        found = _listing(access, "cinder", user, pool, rf"volume-({_UUID})\.deleted")
        for each in _unknown(access, user, found, _ids(access, "cinder", _VOLUMES)):
            if each.automatic:
                yield each
                continue
            if has_clones(access, user, each.id):
                continue
            # Any other snapshot is a customer's or an operator's, which Cinder may not have known.
            disposable = all(re.fullmatch(_INTERNAL_SNAPSHOT, name) for name in snapshots(access, user, each.id))
            rows = access.rows("cinder", query, each.related[0], each.related[0])
            project = (rows[0]["project_id"] or "") if rows else ""
            if rows and disposable:
                action = partial(destroy, access, user, each.id)
                remedy = "delete this data of a deleted volume"
                yield replace(each, remedy=remedy, action=action, automatic=True, project=project)
            else:
                action = partial(trash, access, user, each.id, keep_snapshots=not disposable)
                yield replace(each, action=action, project=project)


def backup_data(access: Access) -> Iterator[Operation]:
    """An image is named after the first backup of its chain, or after its volume alone if it is of a snapshot."""
    options = access.options("cinder")["DEFAULT"]
    user = options["backup_ceph_user"]
    pool = options["backup_ceph_pool"]
    chains = _listing(access, "cinder", user, pool, rf"volume-{_UUID}\.backup\.({_UUID})")
    bases = _listing(access, "cinder", user, pool, rf"volume-({_UUID})\.backup\.base")
    rows = access.rows("cinder", "SELECT id, volume_id, service_metadata FROM backups WHERE deleted = 0")
    for each in _unknown(access, user, chains, set(re.findall(_UUID, str(rows)))):
        yield _with_owner(access, each, "SELECT project_id project FROM backups WHERE id = %s")
    # Cinder also looks there for any backup whose row names no image.
    known = {row["volume_id"] for row in rows if not row["service_metadata"]}
    known |= set(re.findall(rf"volume-({_UUID})\.backup\.base", str(rows)))
    for each in _unknown(access, user, bases, known):
        yield _with_owner(
            access, each, "SELECT project_id project FROM backups WHERE volume_id = %s ORDER BY created_at DESC"
        )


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


def _volume_pools(access: Access) -> dict[str, str]:
    """Pool -> its Ceph user."""
    options = access.options("cinder")
    return {options[each]["rbd_pool"]: options[each]["rbd_user"] for each in access.config["rbd_backends"]}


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
