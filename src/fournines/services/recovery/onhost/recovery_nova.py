"""Nova's interrupted operations. Guests of a dead compute host are left to instance HA."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_nova_remedies import remedy
from fournines.services.recovery.onhost.recovery_rule import Operation, Queue

FAIL_BUILD = "/usr/local/lib/fournines/nova_fail_build.py"
_OPEN = ("accepted", "queued", "preparing", "pre-migrating", "migrating", "confirming")
_UNMARKED = ("queued", "preparing", "running")
"""The statuses in which a live migration belongs to a thread without a marker."""
_ENDED = ("completed", "confirmed", "reverted", "done", "error", "failed", "cancelled")
_QUEUES = (Queue("nova", "conductor"), Queue("nova", "scheduler"))
LIVING = "SELECT host FROM services WHERE deleted = 0 AND topic = 'compute' AND NOT forced_down"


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
    """Also those without a task: a starting nova-compute clears it, and leaves the migration and its allocations."""
    query = (
        "SELECT uuid, project_id, host, vm_state, task_state, updated_at FROM instances WHERE deleted = 0"
        f" AND (host IS NULL OR host IN ({LIVING})) AND (task_state IS NOT NULL OR vm_state = 'building' OR uuid IN"
        " (SELECT instance_uuid FROM migrations WHERE deleted = 0 AND status IN %s AND migration_type <> 'evacuation'))"
    )
    for row in access.rows("nova", query, _OPEN, cell=cell):
        guest, task = row["uuid"], row["task_state"]
        if access.rows("nova", "SELECT id FROM nova_api.build_requests WHERE instance_uuid = %s", guest):
            continue
        query = "SELECT * FROM migrations WHERE deleted = 0 AND instance_uuid = %s ORDER BY id DESC LIMIT 1"
        latest = access.rows("nova", query, guest, cell=cell)
        move = next((each for each in latest if each["status"] not in _ENDED), None)
        status = move["status"] if move else ""
        idle = not task and row["vm_state"] != "building" and status not in _OPEN
        if idle or (task == "migrating" and status in _UNMARKED):
            continue
        version = " ".join(str(each["updated_at"]) for each in (row, *latest))
        found = Operation(
            *(("nova",), "server", guest, task or status or "building", version, *remedy(access, cell, row, move)),
            automatic=status not in _UNMARKED,
        )
        yield on_hosts_of(access, cell, row, found, *((move["source_compute"], move["dest_compute"]) if move else ()))


def on_hosts_of(access: Access, cell: str, guest: Row, operation: Operation, *more_hosts: str | None) -> Operation:
    """Adds the daemons that may work on the guest. Only Placement knows the destination of a build or a move."""
    query = (
        "SELECT DISTINCT p.uuid FROM allocations a JOIN resource_providers p ON p.id = a.resource_provider_id"
        " WHERE a.consumer_id = %s"
    )
    nodes = ("", *(each["uuid"] for each in access.rows("placement", query, guest["uuid"])))
    query = f"{LIVING} AND (host IN %s OR host IN (SELECT host FROM compute_nodes WHERE uuid IN %s)) ORDER BY host"
    hosts = [each["host"] for each in access.rows("nova", query, (guest["host"], *more_hosts), nodes, cell=cell)]
    return replace(
        operation,
        project=guest["project_id"],
        hosts=(*hosts, *access.config["cells"][cell]["controllers"]),
        queues=(*_QUEUES, Queue("nova", "conductor", cell), *(Queue("nova", f"compute.{it}", cell) for it in hosts)),
    )
