"""pci_devices.py DEVICES: exits 0 and prints the reasons if a device cannot be passed through to a guest.

DEVICES: a JSON list of {alias, vendor_id, product_id, address, type}. Read-only, and needs no package.
"""

import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path

_HARMLESS = ("", "vfio-pci", "pci-stub", "pcieport")
"""The drivers that VFIO tolerates in a guest's IOMMU group."""


def _driver(device: Path) -> str:
    return (device / "driver").resolve().name if (device / "driver").exists() else ""


def _type(device: Path) -> str:
    if (device / "physfn").exists():
        return "type-VF"
    return "type-PF" if (device / "sriov_totalvfs").exists() else "type-PCI"


def _matches(device: Path, wanted: "dict[str, str | None]") -> bool:
    ids = [(device / name).read_text().strip().removeprefix("0x") for name in ("vendor", "device")]
    given = (wanted["vendor_id"], wanted["product_id"], wanted["address"])
    return all(one in (None, actual) for one, actual in zip(given, (*ids, device.name), strict=True))


def _has_vfio(root: Path) -> bool:
    """Whether vfio-pci is loaded, or libvirt can load it."""
    modules = root / "lib/modules" / os.uname().release / "modules.dep"
    return (root / "sys/bus/pci/drivers/vfio-pci").exists() or (
        modules.exists() and "/vfio-pci.ko" in modules.read_text()
    )


def _device_problems(device: Path, kind: "str | None") -> Iterator[str]:
    if _type(device) != kind:
        yield f"{device.name} is a {_type(device)} device: write `type: {_type(device)}`"
    if not (device / "iommu_group").exists():
        yield (
            "the IOMMU is off: enable VT-d or AMD-Vi in the firmware, add `intel_iommu=on iommu=pt` to "
            "GRUB_CMDLINE_LINUX in /etc/default/grub, run update-grub and reboot"
        )
        return
    for member in sorted((device / "iommu_group/devices").iterdir()):
        # libvirt would take any device from its driver, even the host's uplink. Only for a VF is that usual.
        if _driver(member) not in _HARMLESS and not (member.name == device.name and kind == "type-VF"):
            what = member.name if member.name == device.name else f"{member.name}, in the IOMMU group of {device.name},"
            yield f"{what} is bound to {_driver(member)}: run `driverctl set-override {member.name} vfio-pci`"


def problems(wanted: "list[dict[str, str | None]]", root: Path = Path("/")) -> "list[str]":
    found = [] if _has_vfio(root) else ["the kernel has no vfio-pci module: install linux-image-amd64 and reboot"]
    present = sorted((root / "sys/bus/pci/devices").glob("*"))
    for each in wanted:
        devices = [device for device in present if _matches(device, each)]
        if not devices:
            found.append(f"no PCI device matches the alias {each['alias']}: compare it with `lspci -Dnn`")
        # A physical function may have the IDs of its virtual functions.
        for device in [device for device in devices if _type(device) == each["type"]] or devices:
            found += _device_problems(device, each["type"])
    return list(dict.fromkeys(found))


if __name__ == "__main__":
    lines = problems(json.loads(sys.argv[1]))
    print("; ".join(lines))
    sys.exit(not lines)
