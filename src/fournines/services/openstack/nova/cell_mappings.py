"""How the controllers' daemons find the cells, and go on without one that is down."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fournines.model import cells
from fournines.model.cloud import Cloud
from fournines.model.resources import File, Resource, Unit
from fournines.model.steps import PreflightCheck, Step
from fournines.services.openstack.common import cell_access, database, oslo
from fournines.services.openstack.common.oslo import Sections
from fournines.state import Vault

_CELL0 = "00000000-0000-0000-0000-000000000000"
_LOGIN = "{scheme}://{username}:{password}@{hostname}"
_MAPPINGS = "/etc/nova/fournines-cells"

_SEVERAL_CELLS: Sections = {
    # Every cell's connection takes these. With retries, each request waits 60 s for a cell that is down.
    "database": {"max_retries": 1, "retry_interval": 0},
    # Otherwise that cell's guests do not count.
    "quota": {"count_usage_from_placement": True},
    "filter_scheduler": {"track_instance_changes": False},
}
NO_UPCALLS: Sections = {
    "filter_scheduler": {"track_instance_changes": False},
    "workarounds": {"disable_group_policy_check_upcall": True},
}
"""For compute hosts outside the first cell, which reach neither the scheduler nor the API database."""


def configured(cloud: Cloud, sections: Sections) -> Sections:
    """The controllers' nova.conf, with the options that several cells need."""
    more = _SEVERAL_CELLS.items() if cloud.cells else ()
    return {**sections, **{name: {**sections.get(name, {}), **options} for name, options in more}}


def resources(cloud: Cloud, vault: Vault, declared: Iterable[Resource], conf: str) -> Iterable[Resource]:
    """A controller's resources with several cells. Daemons read the mappings once, so they restart at a change."""
    yield from cell_access.resources(vault)
    yield File(path=_MAPPINGS, content="".join(f"{cell} {' '.join(_urls(cloud, cell))}\n" for cell in cloud.cells))
    for each in declared:
        yield replace(each, reads=(*each.reads, _MAPPINGS)) if isinstance(each, Unit) and conf in each.reads else each


def _urls(cloud: Cloud, cell: str) -> tuple[str, str]:
    """(transport, database). Nova has the same accounts in every cell."""
    login = "{username}:{password}" if oslo.broker_count(cloud) == 1 else "{username1}:{password1}"
    addresses, port = oslo.brokers(cloud, cell)
    members = ",".join(f"{login}@{address}:{port}" for address in addresses)
    return f"{{scheme}}://{members}/{{path}}", f"{_LOGIN}:{cells.database_port(cloud, cell)}/{{path}}?{{query}}"


def step(cloud: Cloud) -> Step:
    """Maps cell0 and every cell with URL templates. Daemons fill them from nova.conf, so no password is stored."""
    brokers = oslo.broker_count(cloud)
    numbers = [""] if brokers == 1 else [str(number) for number in range(1, brokers + 1)]
    members = ",".join(f"{{username{n}}}:{{password{n}}}@{{hostname{n}}}:{{port{n}}}" for n in numbers)
    server = f"{_LOGIN}:{{port}}"
    mappings = {
        "cell0": (_CELL0, "none:///", f"{server}/nova_cell0?{{query}}"),
        cloud.cell: ("UUID()", f"{{scheme}}://{members}/{{path}}", f"{server}/{{path}}?{{query}}"),
        **{cell: ("UUID()", *_urls(cloud, cell)) for cell in cloud.cells},
    }
    wanted = " OR ".join(
        f"(name = '{name}' AND transport_url = '{transport}' AND database_connection = '{connection}')"
        for name, (_, transport, connection) in mappings.items()
    )
    statements = "".join(
        f"UPDATE cell_mappings SET transport_url = '{transport}', database_connection = '{connection}'"
        f" WHERE name = '{name}';"
        "INSERT INTO cell_mappings (created_at, uuid, name, transport_url, database_connection, disabled)"
        f" SELECT NOW(), {uuid if uuid == 'UUID()' else repr(uuid)}, '{name}', '{transport}', '{connection}', FALSE"
        f" FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM cell_mappings WHERE name = '{name}');"
        for name, (uuid, transport, connection) in mappings.items()
    )
    return Step(
        name="map cell0 and the cells" if cloud.cells else "map cell0 and the cell",
        host=database.hosts(cloud)[0].name,
        when="before",
        done=database.sql(
            "the cell mappings", f"USE nova_api; SELECT count(*) FROM cell_mappings WHERE {wanted}", str(len(mappings))
        ),
        run=database.write(f"USE nova_api; {statements}"),
    )


def registered(cloud: Cloud) -> str:
    """`TABLE s WHERE ...` on the controllers' database, in which `s.host` is each compute host that Nova knows."""
    if cloud.cells:
        return "nova_api.host_mappings s WHERE TRUE"
    return "nova.services s WHERE s.binary = 'nova-compute' AND s.deleted = 0"


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    """Guests' rows never move between cells: refuses to drop, rename or renumber a cell, and to move a host."""
    declared = "".join(
        f" AND NOT (name = '{cell}' AND database_connection = '{_urls(cloud, cell)[1]}')" for cell in cloud.cells
    )
    yield from database.preflight_checks(
        cloud,
        "SELECT CONCAT('the cell ', name, ' is missing from `cells`, or has another id there')"
        f" FROM nova_api.cell_mappings WHERE database_connection LIKE '{_LOGIN}:34%'{declared}",
        "restore its name and id. To remove a cell, see docs/plan/cells.md",
    )
    moved = [
        f"(c.name <> '{cell or cloud.cell}' AND h.host IN ({', '.join(repr(host.name) for host in hosts)}))"
        for cell, hosts in cells.compute_hosts(cloud).items()
    ]
    if cloud.cells and moved:
        yield from database.preflight_checks(
            cloud,
            "SELECT CONCAT(h.host, ' is in the cell ', c.name, ', and cannot move to another')"
            " FROM nova_api.host_mappings h JOIN nova_api.cell_mappings c ON c.id = h.cell_id"
            f" WHERE {' OR '.join(moved)}",
            "restore its `cell`. To move it: nines remove HOST, apply without it, reinstall it, and add it again",
        )
