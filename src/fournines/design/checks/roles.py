"""Missing roles that leave guests without replicated storage or without connectivity."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.services.ceph import cluster as ceph
from fournines.services.openstack.neutron.backend import counterpart

STORAGE = Code(
    "ROLE-STORAGE",
    "error",
    "no host has the storage role",
    "Without storage hosts there is no Ceph. A guest's disk is then a file on its compute host, and an image is a file "
    "on the controller that received it: a single copy, lost with that host. There is no instance HA, and there are no "
    "volumes except those of services.cinder.backends. This is a warning in a lab, and in a cloud without compute "
    "hosts, where only images are affected.",
    "Give the storage role and disks to at least three hosts, in three racks.",
)
NETWORK = Code(
    "ROLE-NETWORK",
    "error",
    "no host has the network role",
    "Network hosts run the guests' routers, floating IPs and DHCP servers. Without them a guest boots but gets no "
    "address, and is unreachable from outside its own network. In a lab this is a warning.",
    "Give the network role to at least two hosts, with addresses on the tunnel and external networks.",
)


class Roles(Check):
    name = "roles"
    codes = (STORAGE, NETWORK)

    def check(self, design: Design) -> Iterable[Finding]:
        guests, images = design.hosts_of("nova-compute"), design.hosts_of("glance")
        names = listed(host.name for host in guests or images)
        severity = "error" if guests and design.cloud.profile.production_checks else "warning"
        if not ceph.used(design.cloud) and (guests or images):
            what = "guest disks are local files" if guests else "images are local files"
            yield STORAGE.found(
                "role storage",
                f"no host has the storage role: {what} on {names}, unreplicated and lost with their host",
                ("hosts",),
                severity=severity,
            )
        if guests and not design.hosts_of(counterpart(design.cloud, "neutron-l3")):
            yield NETWORK.found(
                "role network",
                f"no host has the network role: guests on {names} have no routers, floating IPs or DHCP",
                ("hosts",),
                severity=severity,
            )
