"""Ceph's disks: persistent device names, shared block.db devices, and enough host memory for their OSDs."""

from __future__ import annotations

import re
from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.design.checks._formatting import listed
from fournines.model.cloud import Host
from fournines.model.disks import shared_db_devices
from fournines.services.ceph.cluster import osd_memory
from fournines.services.sizing import osd_megabytes

_KERNEL_NAME = re.compile(r"/dev/(sd[a-z]+|nvme\d+n\d+)(p?\d+)?")

NAME = Code(
    "DISK-NAME",
    "error",
    "disk names are not persistent",
    "Linux probes all disk controllers in parallel and assigns names such as sda or nvme0n1 in the order of "
    "detection. After a reboot or a disk failure the same name may refer to another disk. The OSD detects the mismatch "
    "and leaves the disk untouched, but does not start. All OSDs of a host, or of the whole cloud after a power "
    "failure, may stay down until an operator intervenes.",
    "Name each disk by its link under /dev/disk/by-id or /dev/disk/by-path (`ls -l` shows the mapping).",
)


MEMORY = Code(
    "DISK-MEMORY",
    "error",
    "too little memory for the OSDs",
    "Each OSD uses `osd_memory_megabytes` (by default 4096, or what the host can spare, down to 896), and about 25 % "
    "more during recovery, such as after another host fails. When memory runs out, the OOM killer kills an OSD, which "
    "causes more recovery. The host itself needs about 4 GB.",
    "Set services.ceph.osd_memory_megabytes to the memory available per OSD (at least 2048), or add memory.",
)


SHARED_DB = Code(
    "DISK-DB-SHARED",
    "note",
    "OSDs fail together with their db device",
    "An OSD cannot be recovered without its block.db. All disks that share the device must then be refilled from other "
    "hosts. Ceph keeps one replica per host at most, so no data is lost.",
    "Keep a spare device, and room for the data of all those disks.",
)


class DisksCheck(Check):
    name = "disks"
    codes = (NAME, MEMORY, SHARED_DB)

    def check(self, design: Design) -> Iterable[Finding]:
        hosts = design.hosts_of("ceph-osd")
        unstable = {host.name: paths for host in hosts if (paths := _unstable_paths(host))}
        if unstable:
            names = listed(path for paths in unstable.values() for path in paths)
            why = f"{names} may refer to other disks after a reboot; their OSDs then fail to start"
            yield NAME.found(listed(unstable), why, ("hosts", next(iter(unstable)), "disks"))
        if shared := [(host, *each) for host in hosts for each in shared_db_devices(host.disks).items()]:
            host, path, disks = max(shared, key=lambda each: len(each[2]))
            names = listed(disk.name for disk in disks)
            why = (
                f"if {path} of {host.name} fails, {len(disks)} of its {len(host.disks)} OSDs are lost at once: {names}"
            )
            subject = listed(dict.fromkeys(each[0].name for each in shared))
            yield SHARED_DB.found(subject, why, ("hosts", host.name, "disks", disks[0].name, "db"))
        for host in hosts:
            # The same amount that Nova reserves for OSDs on a hyperconverged host.
            needed = 4 + osd_megabytes(design.cloud, host) / 1024
            if host.memory_gigabytes is not None and host.memory_gigabytes < needed:
                why = f"{len(host.disks)} OSDs and the OS need {needed:.0f} GB; the host has {host.memory_gigabytes} GB"
                yield MEMORY.found(host.name, why, ("hosts", host.name, "memory_gigabytes"))
            elif (each := osd_memory(design.cloud, host)) < min(2048, design.cloud.profile.osd_memory_megabytes):
                why = f"osd_memory_target is {each} MiB; below 2 GB OSDs can be very slow"
                yield MEMORY.found(host.name, why, ("hosts", host.name, "memory_gigabytes"), severity="warning")


def _unstable_paths(host: Host) -> list[str]:
    return [path for disk in host.disks for path in (disk.path, disk.db) if path and _KERNEL_NAME.fullmatch(path)]
