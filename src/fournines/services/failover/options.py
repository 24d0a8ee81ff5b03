"""The keys of a service that can fail over with its disk, and their validation."""

from __future__ import annotations

import re
from collections.abc import Iterable
from ipaddress import IPv4Address
from typing import Annotated, Literal

from pydantic import AfterValidator

from fournines.model.cloud import Cloud
from fournines.model.protocols import ConfigError
from fournines.services import Options


def _device(path: str) -> str:
    if not re.fullmatch(r"/dev/[A-Za-z0-9_.:+@=/-]+", path) or ".." in path:
        raise ValueError("must be a path under /dev, such as /dev/disk/by-id/wwn-0x5000c500a1b2c3d4")
    return path


class DiskOptions(Options):
    disk: Literal["drbd", "shared"] = "drbd"
    """For the strategy active-backup: a disk of each controller, replicated by DRBD, or one LUN that all see."""
    device: Annotated[str, AfterValidator(_device)] | None = None
    """For the strategy active-backup: that disk's path, the same on each controller. It must be blank at first. A lab
    creates its own."""


def validate(cloud: Cloud, service: str) -> Iterable[ConfigError]:
    placement = cloud.services[service]
    options, hosts = placement.options, placement.hosts

    def complaint(key: str, text: str) -> ConfigError:
        return ConfigError(("services", service, key), f"services.{service}.{key}: {text}")

    if not placement.strategy.disk:
        if options["device"]:
            yield complaint("device", "requires `strategy: active-backup`")
        return
    if not placement.built:
        return
    if problem := _address_problem(cloud, service):
        yield complaint("address", problem)
    if unfenced := [host.name for host in hosts if host.bmc is None]:
        yield complaint("strategy", f"the disk moves only after fencing; add a `bmc` to {', '.join(unfenced)}")
    if not cloud.profile.operator_hosts:
        if options["disk"] == "drbd":
            yield complaint("disk", "a lab's hosts share one kernel and cannot run DRBD; set `disk: shared`")
        if options["device"]:
            yield complaint("device", "a lab creates its own disk; remove the key")
    elif options["disk"] == "drbd" and len(hosts) != 2:
        yield complaint("disk", f"DRBD replicates between exactly two controllers, and the cloud has {len(hosts)}")
    elif other := _sharing(cloud, service, "device"):
        yield complaint("device", f"{other} uses that disk too; each needs its own")
    elif osds := [host.name for host in hosts if any(options["device"] in (it.path, it.db) for it in host.disks)]:
        yield complaint("device", f"that is a Ceph disk of {osds[0]}")


def _address_problem(cloud: Cloud, service: str) -> str:
    placement, network = cloud.services[service], cloud.networks["management"]
    try:
        address = IPv4Address(str(placement.options["address"]))
    except ValueError:
        return "must be a free IPv4 address of the management network"
    for host in placement.hosts:
        subnet = network.subnet_of(host.addresses["management"])
        if address not in subnet.cidr or address in (subnet.cidr[0], subnet.cidr[-1]):
            return f"{address} is not a host address in {subnet.cidr}, the management subnet of {host.name}"
    taken = {
        **{host.bmc.address: f"the BMC of {host.name}" for host in cloud.hosts if host.bmc},
        **{str(subnet.gateway): "the gateway" for subnet in network.subnets},
        **{host.management: host.name for host in cloud.hosts},
        **dict.fromkeys((cloud.vip, *(str(each.address) for each in cloud.public_vips)), "the VIP"),
    }
    holder = taken.get(str(address)) or _sharing(cloud, service, "address")
    return f"{address} is already the address of {holder}" if holder else ""


def _sharing(cloud: Cloud, service: str, key: str) -> str:
    """Another service with a disk and the same value of that option."""
    value = cloud.services[service].options[key]
    others = (each for each in cloud.services.values() if each.strategy.disk and each.name != service)
    return next((each.name for each in others if each.options[key] == value), "")
