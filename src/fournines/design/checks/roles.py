"""Roles that no host has, where guests then lose their data or are never reached."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.services.ceph import cluster as ceph

STORAGE = Code(
    "ROLE-STORAGE",
    "error",
    "no host stores what must not be lost",
    "Without hosts of the role storage there is no Ceph. A guest's disk is then a file on its compute host, and an "
    "image one on the controller that took it: the only copy, which is lost with that host. Nobody starts guests of a "
    "lost host elsewhere, and there are no volumes but those of services.cinder.backends. Without compute hosts it is "
    "about images alone, and a warning; so it is in a lab.",
    "Give three hosts at least the role storage, and disks, in three racks.",
)
NETWORK = Code(
    "ROLE-NETWORK",
    "error",
    "no host connects guests",
    "Hosts of the role network have the routers, the floating IPs and the DHCP servers of guests. Without any, a "
    "guest starts and is given no address, and nobody outside of its own network reaches it. In a lab it is a "
    "warning.",
    "Give two hosts at least the role network, and an address on the networks tunnel and external.",
)


class Roles(Check):
    name = "roles"
    codes = (STORAGE, NETWORK)

    def check(self, design: Design) -> Iterable[Finding]:
        guests, images = design.hosts_of("nova-compute"), design.hosts_of("glance")
        names = listed(host.name for host in guests or images)
        severity = "error" if guests and design.cloud.profile.production_checks else "warning"
        if not ceph.used(design.cloud) and (guests or images):
            what = "the disks of guests are files" if guests else "images are files"
            yield STORAGE.found(
                "the role storage",
                f"no host has it: {what} on {names}, one copy of each, and who loses a host loses what lay there",
                ("hosts",),
                severity=severity,
            )
        if guests and not design.hosts_of("neutron-l3"):
            yield NETWORK.found(
                "the role network",
                f"no host has it: guests on {names} have no routers, no floating IPs and no addresses by DHCP",
                ("hosts",),
                severity=severity,
            )
