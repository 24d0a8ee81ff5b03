"""Prints libvirt's domains as JSON: UUID -> the fields of `guests.Domain`."""

import importlib
import json
from typing import Any
from xml.etree import ElementTree

_PAUSED = 3


def describe(domain: Any) -> "dict[str, object]":
    root = ElementTree.fromstring(domain.XMLDesc())  # noqa: S314 - libvirt's own output
    sources = (each.get("name") or each.get("file") or "" for each in root.findall("devices/disk/source"))
    sizes = [root.findtext(f"metadata/{{*}}instance/{{*}}flavor/{{*}}{key}") for key in ("vcpus", "memory", "disk")]
    return {
        "name": domain.name(),
        "running": bool(domain.isActive()),
        "paused": domain.state()[0] == _PAUSED,
        "rescued": any(each.endswith("disk.rescue") for each in sources),
        "flavor": [int(each) for each in sizes if each],
        "host_bound": any(root.find(each) is not None for each in ("cputune/vcpupin", "devices/hostdev")),
        "macs": [each.get("address") for each in root.findall("devices/interface/mac")],
        # Nova uses a volume's ID as the disk's serial number.
        "volumes": [each.text for each in root.findall("devices/disk/serial")],
    }


if __name__ == "__main__":
    connection = importlib.import_module("libvirt").openReadOnly("qemu:///system")
    print(json.dumps({domain.UUIDString(): describe(domain) for domain in connection.listAllDomains()}))
