"""Reads the capacity of compute hosts from Placement."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from fournines.ops.maintain import compute
from fournines.ops.maintain.site import Site, api_read
from fournines.ops.update.order import Room


def rooms(site: Site) -> dict[str, Room]:
    sdk = site.client().sdk

    def get(path: str, key: str) -> Any:
        return api_read(lambda: sdk.placement.get(f"/resource_providers{path}", raise_exc=True).json()[key])

    def room(provider: Mapping[str, str]) -> Room:
        inventories = get(f"/{provider['uuid']}/inventories", "inventories")
        # Disks are in Ceph, which every host reports in full.
        used = {kind: n for kind, n in get(f"/{provider['uuid']}/usages", "usages").items() if kind != "DISK_GB"}
        capacity = {kind: (it["total"] - it["reserved"]) * it["allocation_ratio"] for kind, it in inventories.items()}
        return Room(zones[provider["name"]], capacity, used, cells.get(provider["name"]))

    services = api_read(lambda: list(sdk.compute.services(binary=compute.SERVICE)))
    cells = {host.name: host.cell for host in site.cloud.hosts}
    zones = {each.host: each.availability_zone for each in services if (each.status, each.state) == ("enabled", "up")}
    return {each["name"]: room(each) for each in get("", "resource_providers") if each["name"] in zones}
