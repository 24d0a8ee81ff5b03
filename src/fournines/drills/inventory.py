"""Lists guests and their resources from each service's API, as the administrator.

Resources are read before guests, so a resource created meanwhile has its guest in the list. A guest deleted meanwhile
can appear to leave orphans, so callers retry.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, cast

from fournines.clients.prober.selection import as_client
from fournines.clients.probes import Api, ProbeError, Session
from fournines.services.openstack.nova.service import PAUSED

_PAGE, _CONCURRENCY = 500, 8
_SHUTDOWN = 4
_ENDED = frozenset({"completed", "confirmed", "reverted", "done", "failed", "error", "cancelled"})
"""Final migration states, which hold no allocation."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """A guest in Nova."""

    id: str
    name: str
    status: str
    task: str | None
    """Nova's current task state."""
    paused: bool
    """The hypervisor's power state, as Nova knows it. A guest paused through the API also has the status PAUSED."""
    off: bool = False
    """Nova's power state is SHUTDOWN."""
    host: str | None
    """None: not on any host."""
    node: str | None
    """That host's name in Placement."""

    @property
    def text(self) -> str:
        return f"{self.name} ({self.id})"


@dataclass(frozen=True, slots=True, kw_only=True)
class Port:
    """A guest's port in Neutron."""

    id: str
    server: str
    host: str
    """The binding host. Empty: unbound."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Inventory:
    """The guests of all projects, and their resources."""

    servers: tuple[Server, ...]
    allocations: Mapping[str, frozenset[str]]
    """Placement consumer -> names of the providers on which it has allocations."""
    ports: tuple[Port, ...]
    attachments: Mapping[str, str]
    """Cinder's `volume (attachment)` -> server id."""
    migrations: frozenset[str]
    """Ids of unfinished migrations. Fetched only when some consumer is not a server."""


def take(api: Api) -> Inventory:
    """Raises DrillError."""
    return as_client(api, _take, "list guests and their resources")


async def _take(session: Session) -> Inventory:
    allocations, ports, attachments = await asyncio.gather(_allocations(session), _ports(session), _attached(session))
    servers = await _servers(session)
    known = {server.id for server in servers}
    migrations = await _migrations(session) if {*allocations} - known else frozenset[str]()
    return Inventory(
        servers=servers, allocations=allocations, ports=ports, attachments=attachments, migrations=migrations
    )


async def _servers(session: Session) -> tuple[Server, ...]:
    found = await _pages(session, "nova", "/v2.1/servers/detail?all_tenants=1", "servers")
    return tuple(
        Server(
            id=each["id"],
            name=each["name"],
            status=each["status"],
            task=each["OS-EXT-STS:task_state"],
            paused=each["OS-EXT-STS:power_state"] == PAUSED,
            off=each["OS-EXT-STS:power_state"] == _SHUTDOWN,
            host=each["OS-EXT-SRV-ATTR:host"],
            node=each["OS-EXT-SRV-ATTR:hypervisor_hostname"],
        )
        for each in found
    )


async def _migrations(session: Session) -> frozenset[str]:
    # 2.59 is the first microversion with migration UUIDs and pagination.
    found = await _pages(session, "nova", "/v2.1/os-migrations?", "migrations", "compute 2.59", "uuid")
    return frozenset(each["uuid"] for each in found if each["status"] not in _ENDED)


async def _allocations(session: Session) -> dict[str, frozenset[str]]:
    providers = await _listed(session, "placement", "/resource_providers", "resource_providers")
    slots = asyncio.Semaphore(_CONCURRENCY)

    async def of(provider: str) -> Mapping[str, Any]:
        async with slots:
            path = f"/resource_providers/{provider}/allocations"
            answer = await session.request("GET", "placement", path, token=True)
            # 404: the provider was deleted meanwhile.
            return answer.object("allocations") if answer.want(200, 404).status == 200 else {}

    found: dict[str, frozenset[str]] = {}
    held = await asyncio.gather(*(of(each["uuid"]) for each in providers))
    for provider, consumers in zip(providers, held, strict=True):
        for consumer in consumers:
            found[consumer] = found.get(consumer, frozenset()) | {str(provider["name"])}
    return found


async def _ports(session: Session) -> tuple[Port, ...]:
    fields = "&".join(f"fields={name}" for name in ("id", "device_id", "device_owner", "binding:host_id"))
    found = await _pages(session, "neutron", f"/v2.0/ports?{fields}", "ports")
    return tuple(
        Port(id=each["id"], server=each["device_id"], host=each.get("binding:host_id") or "")
        for each in found
        if each["device_owner"].startswith("compute:")
    )


async def _attached(session: Session) -> dict[str, str]:
    """The attachments of guests. Services attach volumes too, without a server id."""
    if "cinder" not in session.api.endpoints:
        return {}
    found = await _pages(session, "cinder", "/v3/attachments?all_tenants=1", "attachments", "volume 3.27")
    return {f"{each['volume_id']} ({each['id']})": each["instance"] for each in found if each["instance"]}


async def _pages(
    session: Session, service: str, path: str, key: str, version: str = "", marker: str = "id"
) -> list[dict[str, Any]]:
    """All pages of a paginated list."""
    found: list[dict[str, Any]] = []
    url = f"{path}&limit={_PAGE}"
    while page := await _listed(session, service, url, key, version):
        found += page
        if len(page) < _PAGE:
            break
        url = f"{path}&limit={_PAGE}&marker={page[-1][marker]}"
    return found


async def _listed(session: Session, service: str, path: str, key: str, version: str = "") -> list[dict[str, Any]]:
    headers = {"Accept": "application/json"} | ({"OpenStack-API-Version": version} if version else {})
    answer = (await session.request("GET", service, path, token=True, headers=headers)).want(200)
    found = answer.object().get(key)
    if not isinstance(found, list):
        raise ProbeError("body", f"no list at {key}")
    return cast("list[dict[str, Any]]", found)
