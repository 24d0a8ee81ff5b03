"""Heat's interrupted stacks. No engine takes over the resources of a dead one, and not even the timeout fires."""

from collections.abc import Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rule import Operation, Queue


def stacks(access: Access) -> Iterator[Operation]:
    query = (
        "SELECT id, owner_id, tenant, action, current_traversal,"
        " (SELECT SUM(atomic_key) FROM resource r WHERE r.stack_id = s.id) progress"
        " FROM stack s WHERE deleted_at IS NULL AND status = 'IN_PROGRESS' AND action <> 'INIT'"
    )
    rows: list[Row] = access.rows("heat", query)
    # A reset includes nested stacks, so those end first.
    parents = {row["owner_id"] for row in rows}
    for row in (each for each in rows if each["id"] not in parents):
        yield Operation(
            *(("heat",), "stack", row["id"], f"{row['action']}_IN_PROGRESS", str(row["progress"])),
            remedy=f"set it to {row['action']}_FAILED",
            action=partial(access.manage, "heat", "heat-manage", "reset_stack_status", row["id"], stdin="y\n"),
            project=row["tenant"],
            related=(row["current_traversal"],),
            queues=(Queue("heat", "engine"), Queue("heat", "engine_worker")),
        )
