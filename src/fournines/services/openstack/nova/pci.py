"""PCI passthrough: a compute host's `pci_devices`."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence

from fournines.model.cloud import Cloud
from fournines.model.derived import per_cloud
from fournines.model.protocols import ConfigError
from fournines.model.steps import Command, PreflightCheck
from fournines.services.openstack.common.oslo import Sections
from fournines.services.openstack.nova.options import PciDevice, key_path, options_by_host


def sections(cloud: Cloud, own: Sequence[PciDevice] = ()) -> Sections:
    """The aliases of the whole cloud, which nova-api needs and every compute host for a resize, and `own` devices."""
    aliases = _aliases(cloud)
    if not aliases:
        return {}
    specs = [{**_ids(each), **({"address": each.address} if each.address else {})} for each in own]
    # Nova takes no list here, only a repeated option.
    return {"pci": {"alias": "\nalias = ".join(aliases), **({"device_spec": json.dumps(specs)} if specs else {})}}


@per_cloud
def _aliases(cloud: Cloud) -> Sequence[str]:
    devices = (device for options in options_by_host(cloud).values() for device in options.pci_devices)
    return sorted({json.dumps({"name": each.alias, **_ids(each), "device_type": each.type}) for each in devices})


def _ids(device: PciDevice) -> dict[str, str]:
    return device.model_dump(include={"vendor_id", "product_id"}, exclude_none=True)


def validate(cloud: Cloud) -> Iterable[ConfigError]:
    """Nova selects a device by the type and IDs of its alias, never by its address."""
    hosts: dict[PciDevice, str] = {}
    for host, options in options_by_host(cloud).items():
        for device in options.pci_devices:
            hosts.setdefault(device.model_copy(update={"address": None}), host)
    for device, host in hosts.items():
        if problem := _problem(cloud, device, hosts):
            yield ConfigError(key_path(cloud, host, "pci_devices"), f"pci_devices: {problem}")


def _problem(cloud: Cloud, device: PciDevice, devices: Iterable[PciDevice]) -> str:
    if not cloud.profile.operator_hosts:
        return "a lab's hosts have no PCI devices; remove the key"
    for other in devices:
        if other.alias == device.alias and other.type != device.type:
            return f"the alias {device.alias} is both {device.type} and {other.type}; use one alias for each type"
        if other.alias != device.alias and other.type == device.type and not device.vendor_id:
            return f"the alias {device.alias} would also match {other.alias}; add its vendor_id and product_id"
    return ""


def preflight_checks(cloud: Cloud) -> Iterable[PreflightCheck]:
    """Advisory, because a failed card must not block changes to the cloud."""
    for host, options in options_by_host(cloud).items():
        if options.pci_devices:
            wanted = json.dumps([device.model_dump() for device in options.pci_devices])
            yield PreflightCheck(
                host=host,
                found=Command.piped("pci_devices.py", wanted, awaits="the PCI devices"),
                remedy="prepare the host (docs/deploy/compute.md) or correct its pci_devices, then run nines again",
                advisory=True,
            )
