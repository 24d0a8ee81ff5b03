"""Where a member of a server group may move, for evacuations and drains.

This relies on the following behaviour of Nova 31:

- The scheduler offers a member of an `affinity` group only the group's present hosts. So the first member to leave must
  bypass it (`force`), which `nova_compute.py` lets the destination accept. The scheduler then sends the others there.
- The scheduler does not count members that are on their way to a host. The destination does, but only in the first
  cell, and then sets the guest to ERROR.
"""

import time
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal
from urllib.parse import urlencode

from fournines.services.instance_ha.onhost.instance_ha_guests import STALE_S, timestamp

DETAILS = "compute 2.96"
"""The first microversion that shows a guest's server group and the zone that its owner chose."""
MIGRATIONS = "compute 2.59"
"""The first microversion that lists migrations newest first, and while a cell is down."""
IN_PROGRESS = ("accepted", "queued", "preparing", "running", "pre-migrating", "migrating", "post-migrating")
_PLACEMENT = "placement 1.29"
_HOST = "OS-EXT-SRV-ATTR:host"
Get = Callable[[str, str], dict[str, Any]]
"""(path, `SERVICE MICROVERSION`) -> the response of Nova or Placement; empty for a 404."""


@dataclass(frozen=True)
class Member:
    """Another member of a guest's group."""

    id: str
    host: str
    destination: str | None = None
    """None: it is not moving. Empty: it is being scheduled."""


@dataclass(frozen=True)
class Group:
    name: str
    policy: str
    others: tuple[Member, ...]
    per_host: int = 1


@dataclass(frozen=True)
class Move:
    """`schedule`: to any host, or to one of `hosts` if there are any. `force`: to one of `hosts`, bypassing the
    scheduler. `wait`: for another member. `stay`: no host is allowed."""

    verb: Literal["schedule", "force", "wait", "stay"]
    hosts: tuple[str, ...] = ()
    why: str = ""


def decide(group: Group, hosts: Collection[str]) -> Move:
    """`hosts`: the other hosts that are enabled and up, in the guest's cell and zone. Pure.

    Invariants:
    - The scheduler is bypassed only for an affinity group with no member on, or on its way to, any of `hosts`.
    - While a member of an anti-affinity group moves, the guest waits or gets hosts that stay within the group's limit.
    """
    arriving = [each.destination for each in group.others if each.destination in hosts]
    scheduling = any(each.destination == "" for each in group.others)
    wait = Move("wait", why=f"another member of its server group {group.name} is moving")
    if group.policy == "affinity":
        if any(each.host in hosts for each in group.others):
            return Move("schedule")
        return wait if arriving or scheduling else Move("force", tuple(hosts))
    if scheduling:
        return wait
    used = Counter(host for each in group.others for host in {each.host, each.destination})
    if free := tuple(host for host in hosts if used[host] < group.per_host):
        return Move("schedule", free if arriving else ())
    why = f"every other host already has a member of its anti-affinity group {group.name}"
    return wait if arriving else Move("stay", why=why)


def plan(get: Get, guest: Mapping[str, Any], zones: Mapping[str, str]) -> tuple[Move, Group | None]:
    """`guest`: as of `DETAILS`. `zones`: each other host of its cell that is enabled and up -> its zone."""
    if not (hosts := _in_zone(zones, [guest])):
        zone = guest.get("pinned_availability_zone")
        return Move("stay", why=f"no other compute host{f' of its zone {zone}' * bool(zone)} is enabled and up"), None
    ids: list[str] = guest.get("server_groups") or []
    found: dict[str, Any] = get(f"/os-server-groups/{ids[0]}", DETAILS).get("server_group", {}) if ids else {}
    if found.get("policy") not in ("affinity", "anti-affinity"):
        return Move("schedule"), None
    others: list[Member] = []
    local = [guest]
    for name in (each for each in found["members"] if each != guest["id"]):
        # In this order, a move that ends between the two queries shows up in the second.
        records = get(f"/os-migrations?instance_uuid={name}&limit=1", MIGRATIONS)["migrations"]
        server = get(f"/servers/{name}", DETAILS).get("server", {})
        if server.get(_HOST):
            others.append(Member(name, server[_HOST], _destination(server, records)))
            local += [server] if server[_HOST] == guest[_HOST] else []
    group = Group(found["name"], found["policy"], tuple(others), int(found["rules"].get("max_server_per_host", 1)))
    move = decide(group, hosts)
    if move.verb != "force":
        return move, group
    if fitting := _with_room(get, local, _same_aggregates(get, guest[_HOST], _in_zone(zones, local))):
        return Move("force", fitting), group
    return Move("stay", why=f"no equivalent host has room for its whole affinity group {group.name}"), group


def is_recent(record: Mapping[str, Any]) -> bool:
    """Whether the migration has changed lately. A crash leaves records in progress for good."""
    return time.time() - timestamp(record["updated_at"] or record["created_at"]) < STALE_S


def _destination(server: Mapping[str, Any], records: Sequence[Mapping[str, Any]]) -> str | None:
    task = server["OS-EXT-STS:task_state"]
    for each in records:
        if each["status"] in IN_PROGRESS and (is_recent(each) or (task and each["dest_compute"])):
            return each["dest_compute"] or ""
    # The conductor creates these two records only after the API has responded.
    requested = task in ("migrating", "resize_prep") and time.time() - timestamp(server["updated"]) < STALE_S
    return "" if requested else None


def _in_zone(zones: Mapping[str, str], guests: Sequence[Mapping[str, Any]]) -> list[str]:
    chosen = {each.get("pinned_availability_zone") for each in guests}
    return [host for host, zone in zones.items() if chosen <= {None, "", zone}]


def _same_aggregates(get: Get, source: str, hosts: Sequence[str]) -> list[str]:
    """An aggregate's properties may reserve its hosts for certain flavors or projects."""
    found = get("/os-aggregates", DETAILS)["aggregates"]
    reserved = [each["hosts"] for each in found if each["metadata"].keys() - {"availability_zone"}]
    return [host for host in hosts if all((host in each) == (source in each) for each in reserved)]


def _with_room(get: Get, guests: Sequence[Mapping[str, Any]], hosts: Collection[str]) -> tuple[str, ...]:
    """The hosts that have the resources and traits for all the guests, with the most free memory first."""
    total, largest, traits = Counter[str](), Counter[str](), set[str]()
    for guest in guests:
        own = Counter[str]()
        for each in get(f"/allocations/{guest['id']}", _PLACEMENT)["allocations"].values():
            own |= Counter[str](each["resources"])
        total, largest = total + own, largest | own
        for key, value in guest["flavor"].get("extra_specs", {}).items():
            if key.startswith("trait:"):
                traits.add("!" * (value == "forbidden") + key.removeprefix("trait:"))
    if not total:
        return ()
    # Placement would compare the total with the limit for a single guest.
    query = {"resources": ",".join(f"{name}:{amount}" for name, amount in largest.items())}
    query |= {"required": ",".join(sorted(traits))} if traits else {}
    summaries = get(f"/allocation_candidates?{urlencode(query)}", _PLACEMENT)["provider_summaries"]
    memory: dict[str, int] = {}
    for provider in get("/resource_providers", _PLACEMENT)["resource_providers"]:
        host = provider["name"] if provider["name"] in hosts else provider["name"].partition(".")[0]
        if host in hosts and (summary := summaries.get(provider["uuid"])):
            free = {name: each["capacity"] - each["used"] for name, each in summary["resources"].items()}
            if all(free.get(name, 0) >= amount for name, amount in total.items()):
                memory[host] = free["MEMORY_MB"]
    return tuple(sorted(memory, key=lambda host: (-memory[host], host)))
