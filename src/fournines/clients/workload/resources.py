"""The kinds of resources that the workload creates, as their owner sees them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from fournines.clients.tempest.api import Api, StatusError

GONE = "deleted"
Item = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Kind:
    name: str
    service: str
    stable: tuple[str, ...]
    """The states that the owner can leave."""
    listing: str = "/detail"

    def all(self, api: Api) -> dict[Resource, str]:
        """The project's resources, with their states."""
        found = api.all(self.service, f"/{self.name}s{self.listing.format(api.project)}", f"{self.name}s")
        return {Resource(self, each["id"]): _state(each) for each in found}


@dataclass(frozen=True, slots=True)
class Resource:
    kind: Kind
    id: str

    def __str__(self) -> str:
        return f"{self.kind.name} {self.id}"

    @property
    def path(self) -> str:
        return f"/{self.kind.name}s/{self.id}"

    def read(self, api: Api) -> Item:
        """Its fields, and `state`."""
        try:
            found = api.call("GET", self.kind.service, self.path)
        except StatusError as error:
            if error.status != 404:
                raise
            return {"state": GONE}
        item = found if self.kind is IMAGE else found[self.kind.name]
        return item | {"state": _state(item)}


def _state(item: Item) -> str:
    state = item.get("OS-EXT-STS:task_state") or item.get("stack_status") or item["status"]
    return GONE if state in ("DELETED", "DELETE_COMPLETE") else state


STACK = Kind("stack", "heat", ("CREATE_COMPLETE", "CREATE_FAILED", "DELETE_FAILED", "INIT_COMPLETE"), "")
SERVER = Kind("server", "nova", ("ACTIVE", "SHUTOFF", "ERROR"))
BACKUP = Kind("backup", "cinder", ("available", "error"))
SNAPSHOT = Kind("snapshot", "cinder", ("available", "error"))
VOLUME = Kind("volume", "cinder", ("available", "in-use", "error", "error_restoring", "error_extending"))
IMAGE = Kind("image", "glance", ("queued", "active", "killed"), "?owner={}")
PORT = Kind("port", "neutron", ("ACTIVE", "DOWN", "BUILD", "ERROR"), "?project_id={}")
NETWORK = Kind("network", "neutron", ("ACTIVE",), "?project_id={}")
KINDS = (STACK, SERVER, BACKUP, SNAPSHOT, VOLUME, IMAGE, PORT, NETWORK)
"""In the order of deletion."""
