"""Nova's services on hosts that have left the cloud file, one cell at a time."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.model.steps import PreflightCheck, Step
from fournines.services.openstack.common import admin_steps, database, removed_hosts
from fournines.state import Vault


def _conductors(cell: str | None) -> str:
    return cells.name_in("nova-cell", cell) if cell else "nova"


def unfinished_migrations(host: str) -> str:
    """`TABLE m WHERE ...` for an SQL expression. With any, such as an unconfirmed resize, Nova keeps the service."""
    return (
        f"nova.migrations m WHERE m.deleted = 0 AND {host} IN (m.source_compute, m.dest_compute)"
        " AND m.status NOT IN ('confirmed', 'reverted', 'error', 'failed', 'completed', 'cancelled', 'done')"
    )


def delete_services(cloud: Cloud, vault: Vault, cell: str | None) -> Step:
    """The step that deletes the services of removed hosts, except compute hosts that guests still depend on."""
    key = "s.uuid" if cloud.cells else "s.id"
    control = removed_hosts.stale(cloud, key, "nova.services", "last_seen_up", _conductors(cell))
    compute = removed_hosts.stale(cloud, key, "nova.services", "last_seen_up", "nova-compute")
    query = (
        f"{control} AND s.`binary` <> 'nova-compute' UNION {compute} AND s.`binary` = 'nova-compute'"
        " AND NOT EXISTS (SELECT 1 FROM nova.instances i WHERE i.host = s.host AND i.deleted = 0)"
        f" AND NOT EXISTS (SELECT 1 FROM {unfinished_migrations('s.host')})"
    )
    # A cell controller reaches the APIs only through the VIP.
    keystone, nova = (cloud.url(name) if cell else admin_steps.url(cloud, name) for name in ("keystone", "nova"))
    return admin_steps.step(
        cells.seen_from(cloud, cell),
        vault,
        name="remove Nova services of undeclared hosts" + (f" in {cell}" if cell else ""),
        done=admin_steps.no_differences("stale Nova services to be deleted", [query]),
        program="nova_remove_cell_services.py" if cloud.cells else "nova_remove_services.py",
        keystone=keystone,
        nova=nova,
        query=query,
    )


def still_running(cloud: Cloud, cell: str | None) -> Iterable[PreflightCheck]:
    """Hosts that were removed or lost the role but still run Nova's daemons. The firewall would cut them off."""
    cloud, down = cells.seen_from(cloud, cell), cloud.timers.service_down
    hosts = removed_hosts.running(cloud, "nova.services", "last_seen_up", down, "nova-compute", "nova-compute")
    # Running or paused.
    guests = "SELECT COUNT(*) FROM nova.instances i WHERE i.host = s.host AND i.deleted = 0 AND i.power_state IN (1, 3)"
    yield from database.preflight_checks(
        cloud,
        "SELECT CONCAT(host, ' is not a compute host in the cloud file, but Nova still uses it: ', guests, ' guests')"
        f" FROM (SELECT s.host, s.disabled, ({guests}) guests FROM {hosts} AND s.deleted = 0) there"
        " WHERE guests > 0 OR NOT disabled",
        "its guests would lose their networks and disks. Put the host back into the file, and run nines "
        "remove HOST first. To remove only a role, see docs/operate/operations.md",
    )
    binary = "nova-conductor" if cell else "nova-scheduler"
    hosts = removed_hosts.running(cloud, "nova.services", "last_seen_up", down, binary, _conductors(cell))
    yield from database.preflight_checks(
        cloud,
        f"SELECT CONCAT(s.host, ' is not a controller in the cloud file, but still runs as one') FROM {hosts}"
        " AND s.deleted = 0",
        f"power it off, and retry after {down} s. To use it in another role, reinstall it",
    )
