"""The order of an update, and the compute hosts that may be out of service together. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from fournines.model.cloud import Cloud
from fournines.ops.facts import MON, members


def order(cloud: Cloud, hosts: Collection[str]) -> list[str]:
    """Servers before their clients: Ceph's monitors, storage, controllers, those of cells, network and compute hosts.

    Controllers go from last to first, so that the preferred database writer is restarted last.
    """
    monitors = members(cloud, MON)

    def rank(name: str) -> tuple[int, int]:
        host = cloud.host(name)
        if host.roles & {"control", "cell"}:
            return (0 if name in monitors else 3 if host.cell else 2), -host.index
        group = 0 if name in monitors else 1 if "storage" in host.roles else 4 if host.compute_only else 3
        return group, host.index

    return sorted(hosts, key=rank)


@dataclass(frozen=True, slots=True)
class Room:
    """An enabled compute host, by Placement's resource class."""

    zone: str
    capacity: Mapping[str, float]
    used: Mapping[str, float]
    cell: str | None = None


def batch(waiting: Sequence[str], rooms: Mapping[str, Room], most: int) -> list[str]:
    """The first waiting host, and up to `most - 1` others that can be drained with it.

    Invariant: a batch of several lies in one zone of one cell, and in every resource class the guests there fit on the
    other hosts even if the largest of those fails meanwhile.
    """
    chosen = [waiting[0]]
    if waiting[0] not in rooms:
        return chosen
    first = rooms[waiting[0]]
    zone = {name: room for name, room in rooms.items() if (room.zone, room.cell) == (first.zone, first.cell)}

    def fits(away: Collection[str]) -> bool:
        staying = [room for name, room in zone.items() if name not in away]
        return bool(staying) and all(
            sum(room.used.get(kind, 0) for room in zone.values())
            <= sum(sorted(room.capacity.get(kind, 0) for room in staying)[:-1])
            for kind in {kind for room in zone.values() for kind in room.used}
        )

    for name in waiting[1:]:
        if len(chosen) < most and name in zone and fits([*chosen, name]):
            chosen.append(name)
    return chosen
