"""Lists projects' resources from the services' databases, on a controller. Changes nothing.

recovery_owned.py owners          {found: the ID of each project that has a resource, unreadable}
                  resources ID... {found: those projects' resources, unreadable}
"""

import json
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import NamedTuple

from fournines.services.recovery.onhost.recovery_access import CONFIG, Access, one_line, timestamp

_GIB = 1 << 30


class Kind(NamedTuple):
    name: str
    """As in the command `openstack NAME delete`."""
    service: str
    table: str
    """With the alias `t`."""
    alive: str = "t.deleted = 0"
    size: str = "NULL"
    id: str = "t.id"
    project: str = "t.project_id"
    created: str = "t.created_at"
    cell: str = ""


def _of_neutron(name: str, table: str, alive: str = "TRUE") -> Kind:
    joined = f"{table} t JOIN standardattributes a ON a.id = t.standard_attr_id"
    return Kind(name, "neutron", joined, alive, created="a.created_at")


def kinds(cells: "Sequence[str]") -> "Iterator[Kind]":
    """In an order in which they can be deleted."""
    yield Kind("stack", "heat", "stack t", "t.deleted_at IS NULL AND t.owner_id IS NULL", project="t.tenant")
    yield Kind("loadbalancer", "octavia", "load_balancer t", "t.provisioning_status <> 'DELETED'")
    server = Kind("server", "nova", "instances t", size=f"(t.root_gb + t.ephemeral_gb) * {_GIB}", id="t.uuid")
    yield from (server._replace(cell=cell) for cell in cells)
    yield server._replace(table="nova_cell0.instances t", size="NULL")
    yield Kind("volume backup", "cinder", "backups t", size=f"t.size * {_GIB}")
    yield Kind("volume snapshot", "cinder", "snapshots t", size=f"t.volume_size * {_GIB}")
    yield Kind("volume", "cinder", "volumes t", size=f"t.size * {_GIB}")
    yield Kind("image", "glance", "images t", size="t.size", project="t.owner")
    yield _of_neutron("floating ip", "floatingips")
    yield _of_neutron("port", "ports", "t.device_owner = ''")
    yield _of_neutron("router", "routers")
    yield _of_neutron("network", "networks")
    yield _of_neutron("security group", "securitygroups")
    yield Kind("zone", "designate", "zones t", "t.deleted = '0'", project="t.tenant_id")
    secrets = "secrets t JOIN projects p ON p.id = t.project_id"
    yield Kind("secret", "barbican", secrets, project="p.external_id")


def owners(access: Access, kind: Kind) -> "list[object]":
    query = f"SELECT DISTINCT {kind.project} project FROM {kind.table} WHERE {kind.alive}"
    return [row["project"] for row in access.rows(kind.service, query, cell=kind.cell) if row["project"]]


def resources(access: Access, kind: Kind, projects: "Sequence[str]") -> "list[object]":
    query = (
        f"SELECT {kind.id} id, {kind.project} project, {kind.size} size, {kind.created} created FROM {kind.table}"
        f" WHERE {kind.alive} AND {kind.project} IN %s ORDER BY created"
    )
    return [
        {
            "service": kind.service,
            "kind": kind.name,
            "id": row["id"],
            "project": row["project"],
            "size": None if row["size"] is None else int(row["size"]),
            "created": timestamp(row["created"]),
        }
        for row in access.rows(kind.service, query, projects, cell=kind.cell)
    ]


def read(access: Access, projects: "Sequence[str] | None") -> "dict[str, object]":
    """The owners, or the resources of these projects."""
    found: list[object] = []
    unreadable: dict[str, str] = {}
    for kind in kinds(access.config["cells"]):
        if kind.service in access.config["services"] or kind.service in access.config.get("databases", ()):
            try:
                found += owners(access, kind) if projects is None else resources(access, kind, projects)
            except Exception as error:
                where = f" in {kind.cell}" if kind.cell else ""
                unreadable[f"deleted projects' {kind.name}s{where}"] = one_line(error)
    return {"found": found, "unreadable": unreadable}


if __name__ == "__main__":
    with open(CONFIG, encoding="utf-8") as file, closing(Access(json.load(file))) as opened:
        print(json.dumps(read(opened, sys.argv[2:] if sys.argv[1] == "resources" else None)))
