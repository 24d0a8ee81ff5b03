"""Load balancers that stay PENDING, in which state Octavia refuses every change, also to an administrator.

The OVN provider works in a thread without a marker, so an operator must confirm.
"""

from collections.abc import Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rule import Operation

_PENDING = "provisioning_status IN ('PENDING_CREATE', 'PENDING_UPDATE', 'PENDING_DELETE')"
_OWN = "load_balancer_id = %s"
_IN_POOL = f"pool_id IN (SELECT id FROM pool WHERE {_OWN})"


def load_balancers(access: Access) -> Iterator[Operation]:
    query = (
        f"SELECT id, project_id, provisioning_status, updated_at FROM load_balancer WHERE {_PENDING}"
        " AND COALESCE(updated_at, created_at) < UTC_TIMESTAMP() - INTERVAL 10 MINUTE"
    )
    for row in access.rows("octavia", query):
        yield Operation(
            *(("octavia",), "load balancer", row["id"], row["provisioning_status"], str(row["updated_at"])),
            remedy="set its pending parts to ERROR",
            action=partial(_fail, access, row),
            automatic=False,
            project=row["project_id"],
        )


def _fail(access: Access, row: Row) -> None:
    for table, own in (("member", _IN_POOL), ("health_monitor", _IN_POOL), ("pool", _OWN), ("listener", _OWN)):
        access.rows(
            "octavia", f"UPDATE {table} SET provisioning_status = 'ERROR' WHERE {_PENDING} AND {own}", row["id"]
        )
    # As after a failed update of a part: the rest still serves, and can be changed.
    status = "ACTIVE" if row["provisioning_status"] == "PENDING_UPDATE" else "ERROR"
    access.update("octavia", "load_balancer", row, {"provisioning_status": status})
