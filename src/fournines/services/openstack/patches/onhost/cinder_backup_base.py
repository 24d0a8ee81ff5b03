"""Keeps cinder-backup from erasing the backup of a snapshot when it deletes another backup of that volume.

The Ceph driver stores the backup of a snapshot as the RBD image `volume-ID.backup.base`. It also falls back to that
name when it deletes a backup without an image of its own, and removes the image if it has no RBD snapshots. A failed
incremental backup runs that deletion by itself.
"""

import re
from collections.abc import Callable
from typing import Any

from fournines.services.openstack.patches.onhost.import_hook import after_import

_BASE = re.compile(r"volume-(.+)\.backup\.base")
_LIVE = ("creating", "available", "restoring")


def protect_base_image(module: Any) -> None:
    original: Callable[..., tuple[str | None, int]] = module.CephBackupDriver._delete_backup_snapshot

    def may_remove(driver: Any, volume_id: str, backup_id: str, had_rbd_snapshot: bool) -> bool:
        # After a volume transfer, the other backups belong to another project.
        context = driver.context.elevated(read_deleted="no")
        backups = module.objects.BackupList.get_all(context, filters={"volume_id": volume_id})
        own = next((each for each in backups if each.id == backup_id), None)
        # Old releases of Cinder stored a volume's backups as RBD snapshots of this image.
        if own is None or not (own.snapshot_id or had_rbd_snapshot):
            return False
        default_pool = driver._ceph_backup_pool
        pool = own.container or default_pool
        others = [each for each in backups if each.id != backup_id and (each.container or default_pool) == pool]
        return not any(each.snapshot_id and each.status in _LIVE for each in others)

    def delete_backup_snapshot(driver: Any, client: object, base_name: str, backup_id: str) -> "tuple[str | None, int]":
        """Returns the deleted RBD snapshot and how many remain. The caller removes the image if none does."""
        deleted, remaining = original(driver, client, base_name, backup_id)
        base = _BASE.fullmatch(base_name)
        if remaining or not base or may_remove(driver, base[1], backup_id, deleted is not None):
            return deleted, remaining
        module.LOG.info("Keeping image %s: it may hold another backup than %s.", base_name, backup_id)
        return deleted, 1

    module.CephBackupDriver._delete_backup_snapshot = delete_backup_snapshot


def explain_second_backup(module: Any) -> None:
    original: Callable[..., None] = module.CephBackupDriver._full_backup

    def full_backup(driver: Any, backup: Any, *arguments: Any, **keywords: Any) -> None:
        try:
            original(driver, backup, *arguments, **keywords)
        except driver.rbd.ImageExists as error:
            if not backup.snapshot_id:
                raise
            reason = (
                "a volume can have only one backup of a snapshot. Delete the existing one and any that failed, "
                "or create a volume from the snapshot and back that up."
            )
            raise module.exception.InvalidBackup(reason=reason) from error

    module.CephBackupDriver._full_backup = full_backup


after_import("cinder.backup.drivers.ceph", protect_base_image)
after_import("cinder.backup.drivers.ceph", explain_second_backup)
