"""Whether the databases could be restored."""

from __future__ import annotations

from collections.abc import Iterable

from fournines.design.checks import Check, Code, Design, Finding
from fournines.services.backup.options import FOLDER, NAME, options

NONE = Code(
    "BACKUP-NONE",
    "warning",
    "the cloud has no backups",
    "Galera copies a mistaken DELETE to every member, and a lost vault cannot be generated again. "
    "Without the databases, guests and volumes keep running but can no longer be managed.",
    "Add `backup: {recipients_file: FILE, s3: {...}}` under services; see docs/recover/backup.md.",
)
LOCAL = Code(
    "BACKUP-LOCAL",
    "note",
    "the backups stay on the controllers",
    f"By default the archives are in {FOLDER}. They undo a mistake, but are lost with the controllers' disks.",
    "Set services.backup.s3, or services.backup.folder to a mount; or copy them with `nines backup --to`.",
)


class Backups(Check):
    name = "backups"
    codes = (NONE, LOCAL)

    def check(self, design: Design) -> Iterable[Finding]:
        cloud = design.cloud
        if not cloud.profile.operator_hosts:
            return
        if NAME not in cloud.services:
            yield NONE.found(cloud.name, "nothing backs up the databases or the vault", ("services",))
        elif options(cloud).s3 is None and options(cloud).folder == FOLDER:
            yield LOCAL.found(NAME, "the archives are only on the controllers' own disks", ("services", NAME))
