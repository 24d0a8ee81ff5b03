"""Instance HA in a cloud with several cells; the commands are those of `instance_ha.py`.

1. A host whose cell is down is neither fenced nor admitted: only that cell knows whether its guests were evacuated.
2. Hosts of the other cells are recovered as usual.
3. Nova's lists silently omit a cell that fails to answer, even once. So a list counts only if it has every row that the
   host's own cell database has afterwards.
"""

import sys
from collections.abc import Iterable
from importlib import import_module
from typing import Any

from fournines.services.instance_ha.onhost.instance_ha import Program, main
from fournines.services.instance_ha.onhost.instance_ha_apis import DOWN_CELLS, Nova
from fournines.services.instance_ha.onhost.instance_ha_hosts import Watch
from fournines.services.instance_ha.onhost.instance_ha_rule import Compute
from fournines.services.openstack.common.onhost.openstack_client import ApiError

_GUESTS = (
    "SELECT uuid FROM instances WHERE host = %s AND deleted = 0 AND vm_state <> 'soft-delete' AND hidden IS NOT TRUE"
)
_EVACUATIONS = (
    "SELECT uuid FROM migrations WHERE source_compute = %s AND deleted = 0 AND migration_type = 'evacuation'"
    " AND status IN ('accepted', 'pre-migrating')"
)


class Unknown(dict[str, Any]):
    """The service record of a host whose cell is down. Reading a field that only the cell has raises ApiError."""

    def __missing__(self, key: str) -> Any:
        raise ApiError(f"the cell of {self['host']} is down")


class CellsNova(Nova):
    """Avoids the calls that visit each cell in turn, and fail at one that is down."""

    def __init__(self, config: dict[str, Any], url: str) -> None:
        super().__init__(config, url)
        self.host_of_service: dict[str, str] = {}

    def services(self) -> dict[str, dict[str, Any]]:
        found = self.request("GET", "/os-services?binary=nova-compute", version=f"compute {DOWN_CELLS}")["services"]
        self.host_of_service |= {each["id"]: each["host"] for each in found if "id" in each}
        return {each["host"]: Unknown(each) if each["status"] == "UNKNOWN" else each for each in found}

    def guests(self, host: str) -> list[dict[str, Any]]:
        found = super().guests(host)
        self._require_all(host, _GUESTS, (each["id"] for each in found))
        return found

    def evacuations(self, host: str) -> list[dict[str, Any]]:
        path = f"/os-migrations?source_compute={host}&migration_type=evacuation&status="
        found = [
            each
            for status in ("accepted", "pre-migrating")
            for each in self.request("GET", path + status, version="compute 2.59")["migrations"]
        ]
        self._require_all(host, _EVACUATIONS, (each["uuid"] for each in found))
        return found

    def force_down(self, service: str, down: bool) -> None:
        if down:
            body = {"host": self.host_of_service[service], "binary": "nova-compute", "forced_down": True}
            self.request("PUT", "/os-services/force-down", body, "compute 2.11")
        else:
            # By name, Nova would look for unfinished evacuations only in the first cell.
            super().force_down(service, down)

    def _require_all(self, host: str, query: str, listed: Iterable[str]) -> None:
        if missing := self.rows(host, query) - {*listed}:
            raise ApiError(f"Nova's list for {host} lacks {len(missing)} records of its cell")

    def rows(self, host: str, query: str) -> set[str]:
        """The query's first column in the host's cell, through the local proxy. Raises ApiError."""
        mysql: Any = import_module("pymysql")
        server = {"host": "127.0.0.1", "port": self.config["database_ports"][host], **self.config["database"]}
        try:
            with mysql.connect(**server, connect_timeout=3, read_timeout=5) as connection, connection.cursor() as rows:
                rows.execute(query, (host,))
                return {row[0] for row in rows}
        except mysql.MySQLError as error:
            raise ApiError(f"cannot query the cell of {host}: {error}") from error


class CellsProgram(Program):
    def __post_init__(self) -> None:
        super().__post_init__()
        self.nova = self.evacuations.nova = CellsNova(self.config, self.config["nova"])

    def compute(self, name: str, watch: Watch, service: dict[str, Any] | None) -> Compute:
        if not isinstance(service, Unknown):
            return super().compute(name, watch, service)
        self.unknown.pop(name, None)
        if not watch.missed and (watch.report or {}).get("admitted"):
            return Compute(name, answers=True)
        self.unknown[name] = "its cell is down"
        # As for a host in maintenance: no action, and no share in the majority that tells of a network fault.
        return Compute(name, answers=False, maintained=True)


if __name__ == "__main__":
    main(CellsProgram, *sys.argv[1:])
