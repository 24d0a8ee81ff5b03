"""Lists, status, recovery and purges with many servers, and four times as many ports (see scripts/bench).

The rows are copies of one real guest's, spread over hosts and projects that do not exist. The copied servers are
finally marked as deleted long ago, so that the purge has to remove them.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from functools import partial

from bench import nines, row
from bench_tenant import Tenant, tenant

from fournines.clients.tempest.api import StatusError

PER_HOST, PORTS, BATCH = 50, 4, 1000
_SERVERS, _PORTS = "be0c0000-0000-4000-8000-", "be0c0001-0000-4000-8000-"


def _server(number: str) -> tuple[str, str, str]:
    """SQL for a server's ID, host and project. A project's servers share a host."""
    group = f"({number}) DIV {PER_HOST}"
    return f"CONCAT('{_SERVERS}', LPAD({number}, 12, 0))", f"CONCAT('bench-', {group})", f"LPAD({group}, 32, 'b')"


class Rows:
    def __init__(self, lab: Tenant) -> None:
        self.lab, self.host = lab, lab.cloud.having("control")[0].name

    def sql(self, statement: str) -> str:
        return self.lab.on(self.host, "mariadb", "-NBe", statement)

    def copy(self, table: str, where: str, count: int, **changes: str) -> None:
        """`changes` are SQL over `seq`, the copy's number. They apply to the columns that the table has."""
        columns = [line.split("\t") for line in self.sql(f"SHOW COLUMNS FROM {table}").splitlines()]
        values = {name: "NULL" if "auto_increment" in rest else f"t.`{name}`" for name, *rest in columns}
        select = ", ".join(changes.get(name, value) for name, value in values.items())
        for first in range(0, count, BATCH):
            numbers = f"nova.seq_{first}_to_{min(first + BATCH, count) - 1}"
            self.sql(f"INSERT INTO {table} SELECT {select} FROM {table} t, {numbers} WHERE {where}")

    def add_servers(self, original: str, count: int) -> None:
        uuid, host, project = _server("seq")
        own = {"host": host, "node": host, "compute_id": "NULL", "project_id": project, "instance_uuid": uuid}
        self.copy("nova.instances", f"uuid = '{original}'", count, uuid=uuid, **own)
        for table in (
            *("nova.instance_extra", "nova.instance_info_caches", "nova.instance_system_metadata"),
            *("nova.instance_actions", "nova.block_device_mapping"),
            *("nova_api.instance_mappings", "nova_api.request_specs"),
        ):
            self.copy(table, f"instance_uuid = '{original}'", count, uuid="UUID()", **own)

    def add_ports(self, original: str, count: int) -> None:
        port, attributes = self.sql(
            f"SELECT id, standard_attr_id FROM neutron.ports WHERE device_id = '{original}'"
        ).split()
        free = int(self.sql("SELECT MAX(id) FROM neutron.standardattributes")) + BATCH
        uuid, number = f"CONCAT('{_PORTS}', LPAD(seq, 12, 0))", f"{free} + seq"
        device, host, project = _server(f"seq DIV {PORTS}")
        mac = "CONCAT('fa:be:0c:', INSERT(INSERT(LPAD(LOWER(HEX(seq)), 6, 0), 5, 0, ':'), 3, 0, ':'))"
        own = {"device_id": device, "project_id": project, "standard_attr_id": number, "mac_address": mac}
        self.copy("neutron.standardattributes", f"id = {attributes}", count, id=number)
        self.copy("neutron.ports", f"id = '{port}'", count, id=uuid, **own)
        own = {"port_id": uuid, "host": host, "ip_address": "INET_NTOA(INET_ATON('198.18.0.0') + seq)"}
        for table in ("ipallocations", "ml2_port_bindings", "ml2_port_binding_levels", "portsecuritybindings"):
            self.copy(f"neutron.{table}", f"port_id = '{port}'", count, **own)

    def remove(self) -> None:
        ports = f"SELECT standard_attr_id FROM neutron.ports WHERE id LIKE '{_PORTS}%' LIMIT {BATCH}"
        while found := self.sql(ports).split():
            self.sql(f"DELETE FROM neutron.standardattributes WHERE id IN ({', '.join(found)})")
        self.sql(f"UPDATE nova.instances SET deleted = id, deleted_at = '2020-01-01' WHERE uuid LIKE '{_SERVERS}%'")
        self.time("Nova's purge of them all", "-", partial(self.lab.on, self.host, "systemctl", "start", "nova-purge"))
        for table in ("instances", "shadow_instances"):
            if left := int(self.sql(f"SELECT COUNT(*) FROM nova.{table} WHERE uuid LIKE '{_SERVERS}%'")):
                sys.exit(f"the purge left {left} rows in {table}")

    def time(self, title: str, limit: str, work: Callable[[], object]) -> None:
        began = time.monotonic()
        try:
            found = work()
            result = f"{len(found)} in " if isinstance(found, list) else ""
        except StatusError as error:
            result = f"HTTP {error.status} after "
        row(f"  {title}", limit, f"{result}{time.monotonic() - began:.1f} s")


def query(rows: Rows) -> None:
    lab, project, server = rows.lab, "0".rjust(32, "b"), f"{_SERVERS}{0:012}"

    def page(service: str, path: str, key: str) -> list[object]:
        return lab.project.admin.call("GET", service, path)[key]

    # Instance HA waits 10 s for a response, and HAProxy 60 s.
    for title, limit, service, path, key in (
        ("a host's servers, as instance HA", "10 s", "nova", "/servers/detail?all_tenants=1&host=bench-1", "servers"),
        ("a server's ports", "10 s", "neutron", f"/ports?device_id={server}", "ports"),
        ("a project's servers", "60 s", "nova", f"/servers/detail?all_tenants=1&project_id={project}", "servers"),
        ("a project's ports", "60 s", "neutron", f"/ports?project_id={project}", "ports"),
        ("all servers, first response", "60 s", "nova", "/servers/detail?all_tenants=1", "servers"),
        ("all ports, first response", "60 s", "neutron", "/ports", "ports"),
    ):
        rows.time(title, limit, partial(page, service, path, key))
    rows.time("nines status", "-", partial(nines, "status", "--cloud", lab.file))
    rows.time("nines repair --dry-run", "-", partial(nines, "repair", "--dry-run", "--cloud", lab.file))


def measure(lab: Tenant) -> None:
    rows = Rows(lab)
    lab.boot(lab.boot_fields(), 1)
    (original,) = (each["id"] for each in lab.servers("name=bench"))
    for size in lab.sizes:
        try:
            rows.add_servers(original, size)
            rows.add_ports(original, PORTS * size)
            row(f"{size} servers, {PORTS * size} ports", "", "")
            query(rows)
        finally:
            rows.remove()


if __name__ == "__main__":
    with tenant(__doc__, 500, 5000) as opened:
        measure(opened)
