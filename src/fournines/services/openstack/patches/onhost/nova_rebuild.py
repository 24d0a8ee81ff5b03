"""Forgets a volume's address when a rebuild gives it up (OSSA-2026-055).

Nova 31.0 keeps the address until the rebuild attaches the volume again. If the rebuild fails before that, the backend
may give the same target and LUN to another project's volume, and the guest's next start attaches that one.
"""

import json
from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import

_ADDRESSED_BY_NAME = ("rbd", "nfs")
"""These addresses contain the volume's ID, so they never lead to another volume."""


def _forget_address(mapping: Any) -> None:
    """The rebuild saves the mapping next, with its new attachment."""
    if mapping.connection_info:
        address: Any = json.loads(mapping.connection_info) or {}
        if address.get("driver_volume_type") not in _ADDRESSED_BY_NAME:
            mapping.connection_info = None


def forget_addresses(module: Any) -> None:
    detach_root: Callable[..., None] = module.ComputeManager._detach_root_volume
    detach: Callable[..., None] = module.ComputeManager._detach_volume

    def detach_root_volume(manager: Any, context: Any, instance: Any, root_bdm: Any) -> None:
        if root_bdm.connection_info:
            detach_root(manager, context, instance, root_bdm)
            _forget_address(root_bdm)

    def detach_volume(manager: Any, context: Any, bdm: Any, instance: Any, *arguments: Any, **options: Any) -> None:
        detach(manager, context, bdm, instance, *arguments, **options)
        # A rebuild keeps the mapping.
        if options.get("destroy_bdm") is False:
            _forget_address(bdm)

    module.ComputeManager._detach_root_volume = detach_root_volume
    module.ComputeManager._detach_volume = detach_volume


def skip_detached(module: Any) -> None:
    """So that a guest can be rebuilt again, or lose the volume, after a rebuild has failed."""
    original: Callable[..., None] = module.DriverVolumeBlockDevice.driver_detach

    def driver_detach(device: Any, *arguments: Any, **options: Any) -> None:
        if device["connection_info"]:
            original(device, *arguments, **options)

    module.DriverVolumeBlockDevice.driver_detach = driver_detach


after_import("nova.compute.manager", forget_addresses)
after_import("nova.virt.block_device", skip_detached)
