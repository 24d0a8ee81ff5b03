"""Volume attachments that Nova began and never completed. Those of consumers that Nova does not know are left alone."""

from collections.abc import Callable, Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_nova import on_hosts_of
from fournines.services.recovery.onhost.recovery_rule import Operation

_ROLL_BACK = "delete the attachment"
_IDLE = "task_state IS NULL AND vm_state IN ('active', 'stopped', 'paused')"
"""In other states, such as shelved or resized, a reserved attachment is normal."""


def attachments(access: Access, cell: str) -> Iterator[Operation]:
    query = (
        "SELECT a.id, a.volume_id, a.instance_uuid, a.attach_status, v.updated_at FROM volume_attachment a"
        " JOIN volumes v ON v.id = a.volume_id WHERE a.deleted = 0 AND (v.status = 'detaching' AND NOT v.multiattach"
        " OR a.attach_status IN ('reserved', 'attaching') AND v.status IN ('reserved', 'attaching', 'in-use'))"
    )
    rows = access.rows("cinder", query)
    query = f"SELECT uuid, project_id, host, deleted FROM instances WHERE uuid IN %s AND (deleted <> 0 OR {_IDLE})"
    found = access.rows("nova", query, [each["instance_uuid"] for each in rows], cell=cell) if rows else []
    guests = {each["uuid"]: each for each in found}
    for row in rows:
        if guest := guests.get(row["instance_uuid"]):
            state = "detaching" if row["attach_status"] == "attached" else row["attach_status"]
            version = f"{row['id']} {row['updated_at']}"
            remedy, action = _remedy(access, cell, row)
            operation = Operation(
                *(("cinder", "nova"), "volume", row["volume_id"], state, version, remedy, action),
                # Nova gives the disk to the guest before it records that.
                automatic=remedy != _ROLL_BACK or state == "reserved" or bool(guest["deleted"]),
                related=(row["id"], guest["uuid"]),
            )
            yield on_hosts_of(access, cell, guest, operation)


def _remedy(access: Access, cell: str, row: Row) -> tuple[str, Callable[[], object] | None]:
    query = (
        "SELECT id, attachment_id, connection_info, boot_index FROM block_device_mapping"
        " WHERE deleted = 0 AND instance_uuid = %s AND volume_id = %s"
    )
    mappings = access.rows("nova", query, row["instance_uuid"], row["volume_id"], cell=cell)
    if row["attach_status"] == "attached" and mappings:
        path = f"/volumes/{row['volume_id']}/action"
        return "set it to in-use", partial(access.request, "cinder", "POST", path, {"os-roll_detaching": {}})
    unused = all(each["connection_info"] in (None, "null") and each["boot_index"] is None for each in mappings)
    if not mappings or (unused and row["attach_status"] == "reserved"):
        return _ROLL_BACK, partial(_roll_back, access, cell, row, mappings)
    return f"server {row['instance_uuid']} may be using it; see nova-manage volume_attachment refresh", None


def _roll_back(access: Access, cell: str, row: Row, mappings: list[Row]) -> None:
    for each in mappings:
        access.update("nova", "block_device_mapping", each, {"deleted": each["id"]}, cell)
    access.request("cinder", "DELETE", f"/attachments/{row['id']}")
