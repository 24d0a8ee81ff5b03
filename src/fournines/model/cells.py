"""Services that are placed once in each cell. Such a placement is named SERVICE.CELL, as in `galera.cell2`.

The first cell has none: it uses the controllers' database, broker and conductors. Its `cell` is None.
"""

from __future__ import annotations

from dataclasses import replace

from fournines.model.cloud import Cloud, Host
from fournines.model.derived import per_cloud

_DATABASE_PORTS = 3400


def name_in(service: str, cell: str | None) -> str:
    """The name of the service's placement in that cell."""
    return f"{service}.{cell}" if cell else service


def service_of(placement: str) -> str:
    return placement.partition(".")[0]


def cell_of(placement: str) -> str | None:
    return placement.partition(".")[2] or None


@per_cloud
def controllers(cloud: Cloud, cell: str | None) -> tuple[Host, ...]:
    """The hosts of that cell's conductors."""
    return tuple(host for host in cloud.having("cell") if host.cell == cell) if cell else cloud.having("control")


@per_cloud
def compute_hosts(cloud: Cloud) -> dict[str | None, list[Host]]:
    """Cell -> its compute hosts, for the cells that have some."""
    found: dict[str | None, list[Host]] = {}
    for host in cloud.having("compute"):
        found.setdefault(host.cell, []).append(host)
    return found


def seen_from(cloud: Cloud, cell: str | None) -> Cloud:
    """A copy in which a service's plain name stands for its placement in that cell, if it has one there."""
    own = {service_of(name): each for name, each in cloud.services.items() if cell and cell_of(name) == cell}
    return replace(cloud, services={**cloud.services, **own}) if own else cloud


def database_port(cloud: Cloud, cell: str) -> int:
    """The port on the controllers' 127.0.0.1 that leads to the cell's database."""
    return _DATABASE_PORTS + cloud.cells[cell]


def proxy_port(cloud: Cloud, host: Host, placement: str, port: int) -> int | None:
    """Where the host's local proxy offers a placement whose members listen on `port`. None: it does not."""
    cell = cell_of(placement)
    if cell == host.cell:
        return port
    return database_port(cloud, cell) if cell and not host.cell else None
