"""Ceph's disks and their hosts: by which names they are found again, and whether there is memory for their OSDs."""

from __future__ import annotations

import re
from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.model.cloud import Host
from fournines.services.ceph.cluster import osd_memory
from fournines.services.sizing import osd_megabytes

_COUNTED = re.compile(r"/dev/(sd[a-z]+|nvme\d+n\d+)(p?\d+)?")

NAME = Code(
    "DISK-NAME",
    "error",
    "disks are named in the order in which they are found",
    "Linux looks for disks on all controllers at once, and calls the first one that answers sda or nvme0n1. After a "
    "reboot, or when a disk has died, the same name may be another disk. Its OSD sees that and touches nothing, but it "
    "does not start either: all of a host's may be down until somebody comes, and after a loss of power all of the "
    "cloud's.",
    "Name each disk by its link below /dev/disk/by-id or /dev/disk/by-path (`ls -l` tells which is which).",
)


MEMORY = Code(
    "DISK-MEMORY",
    "error",
    "storage hosts have too little memory for their OSDs",
    "Each OSD takes `osd_memory_megabytes`, by default 4096 or what its host has room for, down to 896, "
    "and about a quarter more while copies are made anew, as "
    "after another host has died. When there is no more, the kernel ends one of them, whose disk then needs "
    "copies too. The host itself needs some 4 GB.",
    "Set services.ceph.osd_memory_megabytes to what there is for each, at least 2048; or add memory.",
)


class DisksCheck(Check):
    name = "disks"
    codes = (NAME, MEMORY)

    def check(self, design: Design) -> Iterable[Finding]:
        hosts = design.hosts_of("ceph-osd")
        counted = {host.name: paths for host in hosts if (paths := _counted(host))}
        if counted:
            names = listed(path for paths in counted.values() for path in paths)
            told = f"{names} may be other disks after a reboot; their OSDs then do not start"
            yield NAME.found(listed(counted), told, ("hosts", next(iter(counted)), "disks"))
        for host in hosts:
            # As Nova leaves it to them where guests are on the same host.
            needed = 4 + osd_megabytes(design.cloud, host) / 1024
            if host.memory_gigabytes is not None and host.memory_gigabytes < needed:
                told = f"{len(host.disks)} OSDs and the host take {needed:.0f} GB, and it has {host.memory_gigabytes}"
                yield MEMORY.found(host.name, told, ("hosts", host.name, "memory_gigabytes"))
            elif (each := osd_memory(design.cloud, host)) < min(2048, design.cloud.profile.osd_memory_megabytes):
                told = f"osd_memory_target is {each} MiB; below 2 GB OSDs can be very slow"
                yield MEMORY.found(host.name, told, ("hosts", host.name, "memory_gigabytes"), severity="warning")


def _counted(host: Host) -> list[str]:
    return [path for disk in host.disks for path in (disk.path, disk.db) if path and _COUNTED.fullmatch(path)]
