"""Load balancers that stay PENDING, in which state Octavia refuses every change, also to an administrator."""

from collections.abc import Iterator
from functools import partial

from fournines.services.recovery.onhost.recovery_access import Access, Row
from fournines.services.recovery.onhost.recovery_rule import Operation

_STATUS = "provisioning_status"
_OF_POOL = "(SELECT load_balancer_id FROM pool WHERE pool.id = pool_id)"
_PARTS = {
    "member": _OF_POOL,
    "health_monitor": _OF_POOL,
    "pool": "load_balancer_id",
    "listener": "load_balancer_id",
    "load_balancer": "id",
}
"""Table -> the ID of its row's load balancer. Children precede their parents."""


def load_balancers(access: Access) -> Iterator[Operation]:
    query = " UNION ALL ".join(
        f"SELECT {depth} depth, '{table}' part, id, project_id, {_STATUS}, updated_at, {owner} balancer FROM {table}"
        f" WHERE {_STATUS} IN ('PENDING_CREATE', 'PENDING_UPDATE', 'PENDING_DELETE')"
        for depth, (table, owner) in enumerate(_PARTS.items())
    )
    pending: dict[str, list[Row]] = {}
    for row in access.rows("octavia", f"{query} ORDER BY depth, id"):
        pending.setdefault(row["balancer"] or row["id"], []).append(row)
    for balancer, parts in pending.items():
        version = " ".join(f"{each[_STATUS]} {each['updated_at']}" for each in parts)
        yield Operation(
            *(("octavia",), "load balancer", balancer, parts[-1][_STATUS], version, "fail the pending change"),
            action=partial(_fail, access, parts),
            project=parts[-1]["project_id"],
            related=tuple(each["id"] for each in parts),
        )


def _fail(access: Access, parts: list[Row]) -> None:
    """A change also makes its parents pending. They still serve, and a load balancer in ERROR could only be deleted."""
    for row in parts:
        parent = row["part"] == "load_balancer" or row["depth"] > parts[0]["depth"]
        status = "ACTIVE" if parent and row[_STATUS] == "PENDING_UPDATE" else "ERROR"
        expected = {column: row[column] for column in ("id", _STATUS, "updated_at")}
        access.update("octavia", row["part"], expected, {_STATUS: status})
