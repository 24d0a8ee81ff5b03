"""Keeps what an earlier resize has left from breaking the next one.

Nova 31.0 snapshots a root disk in Ceph on the destination of a resize, and removes that only when the resize is
confirmed or reverted. If it stays, every later resize fails to create it. Worse, a nova-compute that starts while a
later resize is in `resize_migrating` rolls the disk back to it.

A resize takes its own snapshot only after `resize_migrating`, so one that exists in that state is always left over.

A disk outside Ceph has the same problem with the folder `UUID_resize`, which such a start puts in the guest's folder's
place. Nova removes an old one only after the guest has shut down.
"""

import os
from collections.abc import Callable
from importlib import import_module
from typing import Any

SNAPSHOT = "nova-resize"


def remove_leftover_snapshots(driver: Any) -> None:
    """Applies the patch to the manager's libvirt driver."""
    for name in ("migrate_disk_and_power_off", "finish_revert_migration"):
        _remove_before(driver, name)


def remove_leftover_folders(manager: Any, current: Callable[[Any, str], Any]) -> None:
    """Applies the patch to the manager. `current` fetches a guest from Nova by UUID."""
    original = manager._resize_instance

    def resize_instance(context: Any, instance: Any, *arguments: Any, **options: Any) -> object:
        folder = import_module("nova.virt.libvirt.utils").get_instance_path(instance)
        old = f"{folder}_resize"
        # A request that is delivered twice must not remove the folder of its own resize.
        if os.path.isdir(folder) and os.path.isdir(old) and current(context, instance.uuid).task_state == "resize_prep":
            manager.driver._cleanup_failed_instance_base(old)
        return original(context, instance, *arguments, **options)

    manager._resize_instance = resize_instance


def _remove_before(driver: Any, name: str) -> None:
    original = getattr(driver, name)

    def patched(context: Any, instance: Any, *arguments: Any, **options: Any) -> object:
        # Other image backends have no snapshots, and would recreate the guest's folder.
        if instance.task_state == "resize_migrating" and driver.image_backend.backend().SUPPORTS_CLONE:
            disk = driver.image_backend.by_name(instance, "disk")
            if disk.exists():
                # The flag only silences the warning about an absent snapshot. A failure raises.
                disk.remove_snap(SNAPSHOT, ignore_errors=True)
        return original(context, instance, *arguments, **options)

    setattr(driver, name, patched)
