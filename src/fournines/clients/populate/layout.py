"""What the population consists of in a given cloud. Pure. Names are unique within a kind, across projects."""

from __future__ import annotations

from dataclasses import dataclass

from fournines.model.cloud import Cloud
from fournines.services.ceph import cluster as ceph

SHOP, BANK, IDLE = PROJECTS = ("shop", "bank", "idle")
"""Mainly server groups; volumes and secrets; guests in unusual states."""
ROUTERS = {SHOP: "gateway", BANK: "no-gateway", IDLE: "disabled"}


@dataclass(frozen=True, slots=True)
class Volume:
    """Of the project BANK."""

    name: str
    gigabytes: int = 1
    """Created with 1, then extended."""
    type: str = "standard"
    source: str = ""
    """`image`, or the `volume` ORIGIN, or its `snapshot`."""


ORIGIN = Volume("plain")
"""It has a snapshot, clones and backups."""


@dataclass(frozen=True, slots=True)
class Guest:
    name: str
    project: str
    status: str = "ACTIVE"
    group: str = ""
    """The policy of its server group, which is also the group's name."""
    flavor: str = "tiny"
    boot_volume: str = ""
    volumes: tuple[str, ...] = ()
    locked: bool = False
    floating_ip: bool = False


def has_networks(cloud: Cloud) -> bool:
    return "neutron" in cloud.services and bool(cloud.having("network"))


def volumes(cloud: Cloud) -> list[Volume]:
    """Each comes after its source. Only with Ceph, where the audit can read them."""
    if "cinder" not in cloud.services or not ceph.used(cloud):
        return []
    found = [
        ORIGIN,
        Volume("grown", gigabytes=2),
        Volume("clone", source="volume"),
        Volume("from-snapshot", source="snapshot"),
        Volume("multiattach", type="multiattach"),
    ]
    if "glance" in cloud.services:
        found.append(Volume("boot", source="image"))
    if "barbican" in cloud.services:
        found.append(Volume("encrypted", type="luks"))
    return found


def guests(cloud: Cloud) -> list[Guest]:
    """With two or more compute hosts, they all fit while one is out of service."""
    hosts = len(cloud.having("compute"))
    if not hosts or not has_networks(cloud):
        return []
    names = {each.name for each in volumes(cloud)}

    def existing(*wanted: str) -> tuple[str, ...]:
        return tuple(name for name in wanted if name in names)

    found = [
        Guest("affinity-1", SHOP, group="affinity", floating_ip=cloud.floating_network is not None),
        Guest("affinity-2", SHOP, group="affinity"),
        Guest("anti-affinity-1", SHOP, group="anti-affinity"),
        Guest("locked", BANK, locked=True, volumes=existing("multiattach", "encrypted")),
        Guest("stopped", BANK, "SHUTOFF", volumes=existing("clone")),
        Guest("paused", SHOP, "PAUSED", group="soft-affinity"),
        Guest("suspended", IDLE, "SUSPENDED"),
        Guest("shelved", IDLE, "SHELVED_OFFLOADED"),
        Guest("rescued", IDLE, "RESCUE"),
        # The group makes the scheduler prefer another host for the resize.
        Guest("resized", IDLE, "VERIFY_RESIZE", group="soft-anti-affinity"),
        Guest("error", SHOP, "ERROR"),
        Guest("unscheduled", IDLE, "ERROR", flavor="unschedulable"),
    ]
    if "boot" in names:
        found.append(Guest("from-volume", BANK, boot_volume="boot", volumes=("multiattach",)))
    if hosts > 2:
        found.append(Guest("anti-affinity-2", SHOP, group="anti-affinity"))
    return found
