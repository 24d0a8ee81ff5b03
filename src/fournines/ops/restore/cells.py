"""The part of a restore that concerns the databases of the cloud's `cells`."""

from __future__ import annotations

import time
from collections.abc import Collection

from fournines.errors import NinesError
from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.model.steps import Command
from fournines.ops.maintain.site import Site
from fournines.ops.restore import sql
from fournines.ops.restore.archive import Archive
from fournines.services.backup.onhost.database_backup import STAMP
from fournines.services.backup.service import TIMEOUT_S

_SAVE = 'umask 077; mkdir -p "${1%/*}"; mariadb-dump --single-transaction --hex-blob --databases nova | gzip > "$1"'


def hosts(cloud: Cloud) -> dict[str, list[str]]:
    """Cell -> the members of its database."""
    return {cell: [host.name for host in cells.controllers(cloud, cell)] for cell in cloud.cells}


def require_declared(cloud: Cloud, archive: Archive, removed: Collection[str] = ()) -> None:
    if declared := sorted({*removed} & {"cell0", cloud.cell, *cloud.cells}):
        message = f"{declared[0]} is still a cell of {cloud.name}"
        raise NinesError(message, "omit --removed-cell for it", code="RESTORE-CELL-DECLARED")
    if unknown := sorted(archive.cells.keys() - cloud.cells.keys() - {*removed}):
        raise NinesError(
            f"{archive.name} has cells that the cloud file lacks: {', '.join(unknown)}",
            "declare them under `cells` with their ids and hosts, or leave each out with --removed-cell",
            code="RESTORE-CELL-UNKNOWN",
        )


def with_data(site: Site) -> dict[str, str]:
    """Cell -> a member, for the cells whose hosts are not newly installed."""
    first = {cell: members[0] for cell, members in hosts(site.cloud).items()}
    return {cell: host for cell, host in first.items() if sql.select(site, host, "SHOW DATABASES LIKE 'nova'")}


def save_in_place(site: Site, folder: str) -> None:
    """Dumps each cell's database on its own host, for when the controllers are new and cannot write an archive."""
    for cell, host in with_data(site).items():
        path = f"{folder}/{cell}-{time.strftime(STAMP, time.gmtime())}.sql.gz"
        site.run(host, Command(argv=("bash", "-eo", "pipefail", "-c", _SAVE, "-", path), timeout=TIMEOUT_S))
        site.note("restore", f"the replaced database of {cell} is in {host}:{path}", host)


def unmap(cell: str) -> str:
    """SQL that does what `nova-manage cell_v2 delete_cell --force` does, which needs the cell's database."""
    name = sql.literal(cell)
    own = f"cell_id IN (SELECT id FROM nova_api.cell_mappings WHERE name = {name})"
    return (
        f"DELETE FROM nova_api.instance_mappings WHERE {own}; DELETE FROM nova_api.host_mappings WHERE {own};"
        f"DELETE FROM nova_api.cell_mappings WHERE name = {name}"
    )
