"""Whether the databases and customers' data could be restored."""

from __future__ import annotations

from collections.abc import Iterable
from urllib.parse import urlsplit

from fournines.design.checks import Check, Code, Design, Finding
from fournines.services.backup.options import FOLDER, NAME, options
from fournines.services.ceph.options import is_external, used
from fournines.services.offsite import options as offsite

NONE = Code(
    "BACKUP-NONE",
    "warning",
    "the cloud has no backups",
    "Galera copies a mistaken DELETE to every member, and a lost vault cannot be generated again. "
    "Without the databases, guests and volumes keep running but can no longer be managed.",
    "Remove BACKUP-NONE from `accept`, and run `nines apply --recovery-key FILE`; see docs/recover/backup.md.",
)
LOCAL = Code(
    "BACKUP-LOCAL",
    "warning",
    "the backups stay on the controllers",
    f"By default the archives are in {FOLDER}. They undo a mistake, but are lost with the controllers' disks.",
    "Set services.backup.s3, or services.backup.folder to a mount; or copy them with `nines backup --to`.",
)
NO_OFFSITE = Code(
    "OFFSITE-NONE",
    "warning",
    "customers' data has no recovery point",
    "Ceph's replicas and Cinder's backups are all in one cluster. A fire, a flood or a corrupt cluster loses every "
    "volume, guest, image and bucket.",
    "Add `offsite: {s3: {...}}` under services; see docs/recover/offsite.md.",
)
SAME_SITE = Code(
    "OFFSITE-SAME-CLOUD",
    "error",
    "the off-site store is this cloud",
    "Its bucket would be lost with the data that it protects, and each backup would copy the previous ones.",
    "Name a bucket at another site.",
)


class Backups(Check):
    name = "backups"
    codes = (NONE, LOCAL, NO_OFFSITE, SAME_SITE)

    def check(self, design: Design) -> Iterable[Finding]:
        cloud = design.cloud
        if offsite.NAME in cloud.services and (store := offsite.bucket(cloud)) and "radosgw" in cloud.services:
            own = {urlsplit(url("radosgw")).hostname for url in (cloud.url, cloud.public_url)} | {str(cloud.vip)}
            if urlsplit(store[0].url).hostname in own:
                yield SAME_SITE.found(offsite.NAME, f"{store[0].url} is in this cloud", (*store[1].split("."),))
        if not cloud.profile.operator_hosts:
            return
        if offsite.NAME not in cloud.services and used(cloud) and not is_external(cloud):
            yield NO_OFFSITE.found(cloud.name, "nothing copies volumes, images or buckets elsewhere", ("services",))
        if NAME not in cloud.services:
            yield NONE.found(cloud.name, "nothing backs up the databases or the vault", ("services",))
        elif options(cloud).s3 is None and options(cloud).folder == FOLDER:
            yield LOCAL.found(NAME, "the archives are only on the controllers' own disks", ("services", NAME))
