"""Nova's interrupted operations. Guests of a dead compute host are left to instance HA."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rule import Operation, Queue

FAIL_BUILD = "/usr/local/lib/fournines/nova_fail_build.py"
_REPEATABLE = (
    *("powering-off", "powering-on", "pausing", "unpausing", "suspending", "resuming", "updating_password"),
    *("rebooting", "reboot_pending", "reboot_started", "rebooting_hard", "reboot_pending_hard", "reboot_started_hard"),
    *("image_snapshot", "image_snapshot_pending", "image_pending_upload", "image_uploading", "image_backup"),
)
"""Tasks that hold nothing but the task state. nova-compute's periodic task corrects the power state."""
_QUEUES = (Queue("nova", "conductor"), Queue("nova", "scheduler"))
_LIVING = "SELECT host FROM services WHERE deleted = 0 AND topic = 'compute' AND NOT forced_down"


def build_requests(access: Access) -> Iterator[Operation]:
    """Guests that are not in a cell yet. No API can change their state."""
    for row in access.rows("nova", "SELECT instance_uuid, project_id FROM nova_api.build_requests"):
        action = partial(access.manage, "nova", "python3", FAIL_BUILD, row["instance_uuid"])
        yield Operation(
            *(("nova",), "server", row["instance_uuid"], "unscheduled", "", "set it to ERROR", action),
            project=row["project_id"],
            queues=_QUEUES,
        )


def servers(access: Access, cell: str) -> Iterator[Operation]:
    # A live migration runs in a thread without a marker.
    query = (
        "SELECT uuid, project_id, host, vm_state, task_state, updated_at FROM instances i WHERE deleted = 0"
        f" AND (task_state IS NOT NULL OR vm_state = 'building') AND (host IS NULL OR host IN ({_LIVING}))"
        " AND NOT EXISTS (SELECT 1 FROM migrations m WHERE m.instance_uuid = i.uuid AND m.deleted = 0"
        " AND m.status IN ('queued', 'preparing', 'running'))"
    )
    for row in access.rows("nova", query, cell=cell):
        guest, task = row["uuid"], row["task_state"]
        if access.rows("nova", "SELECT id FROM nova_api.build_requests WHERE instance_uuid = %s", guest):
            continue
        remedy, action = "check where it runs and its migrations, then use openstack server set --state", None
        if task == "deleting":
            remedy, action = "finish the deletion", partial(_delete, access, cell, row)
        elif row["vm_state"] == "building":
            reset = {"os-resetState": {"state": "error"}}
            remedy = "set it to ERROR"
            action = partial(access.request, "nova", "POST", f"/servers/{guest}/action", reset)
        elif task in _REPEATABLE:
            remedy, action = "clear the task", partial(_clear_task, access, cell, row)
        found = Operation(("nova",), "server", guest, task or "building", str(row["updated_at"]), remedy, action)
        yield on_hosts_of(access, cell, row, found)


def on_hosts_of(access: Access, cell: str, guest: Row, operation: Operation) -> Operation:
    """Adds the daemons that may work on the guest. Only Placement knows the destination of a build or a move."""
    query = (
        "SELECT DISTINCT p.uuid FROM allocations a JOIN resource_providers p ON p.id = a.resource_provider_id"
        " WHERE a.consumer_id = %s"
    )
    nodes = ("", *(each["uuid"] for each in access.rows("placement", query, guest["uuid"])))
    query = f"{_LIVING} AND (host = %s OR host IN (SELECT host FROM compute_nodes WHERE uuid IN %s)) ORDER BY host"
    hosts = [each["host"] for each in access.rows("nova", query, guest["host"], nodes, cell=cell)]
    return replace(
        operation,
        project=guest["project_id"],
        hosts=(*hosts, *access.config["cells"][cell]["controllers"]),
        queues=(*_QUEUES, Queue("nova", "conductor", cell), *(Queue("nova", f"compute.{it}", cell) for it in hosts)),
    )


def _clear_task(access: Access, cell: str, row: Row) -> None:
    """The API's reset would also overwrite a stopped guest's state."""
    access.update("nova", "instances", row, {"task_state": None}, cell)


def _delete(access: Access, cell: str, row: Row) -> None:
    # Nova ignores the request while the task is set.
    _clear_task(access, cell, row)
    access.request("nova", "DELETE", f"/servers/{row['uuid']}")
