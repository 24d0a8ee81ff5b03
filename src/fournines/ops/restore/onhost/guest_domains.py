"""Prints libvirt's domains as JSON: UUID -> {running, macs, volumes}."""

import importlib
import json
from typing import Any
from xml.etree import ElementTree


def describe(domain: Any) -> "dict[str, object]":
    devices = ElementTree.fromstring(domain.XMLDesc())  # noqa: S314 - libvirt's own output
    return {
        "running": bool(domain.isActive()),
        "macs": [each.get("address") for each in devices.findall("devices/interface/mac")],
        # Nova uses a volume's ID as the disk's serial number.
        "volumes": [each.text for each in devices.findall("devices/disk/serial")],
    }


if __name__ == "__main__":
    connection = importlib.import_module("libvirt").openReadOnly("qemu:///system")
    print(json.dumps({domain.UUIDString(): describe(domain) for domain in connection.listAllDomains()}))
