"""Nightly backups of the databases, the vault and the cloud file.

Real hosts have them unless the cloud file accepts BACKUP-NONE; a lab only if its file names `backup`.

No leader is needed: each controller takes a backup unless it finds that night's archive. So a shared folder or bucket
gets one, from the first controller that lives, and the controllers' own disks get one each. They start in reverse
order, since the first is the database's preferred writer.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.protocols import Scheduled
from fournines.model.resources import Absent, File, Resource
from fournines.model.steps import Command, Step
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import FactsByHost, StatusLine
from fournines.services.backup.options import NAME, SIGNING_KEY, BackupOptions, Bucket, options, recipients
from fournines.services.external import read_authority, read_password
from fournines.services.galera.base import RESTORING
from fournines.services.openstack.common import cell_access, database
from fournines.services.protocols import Monitored, Provisioned, Supervised
from fournines.services.rabbitmq.service import disk_reserve
from fournines.services.render import periodic
from fournines.state import Vault

_UNIT = "fournines-backup"
PROGRAM = "/usr/local/lib/fournines/database_backup.py"
_CONF = "/etc/fournines/backup.json"
_KEYS = "/etc/fournines/backup-keys"
"""Changes with the public keys, so its time tells which archives they all open."""
_BUCKET_CA = "/etc/fournines/backup-ca.crt"
COMMAND = ("/usr/bin/python3", "-I", PROGRAM, _CONF)
"""Followed by a verb of `onhost/database_backup.py`."""
TIMEOUT_S = 4 * 3600
STALE_S = 26 * 3600
"""A day, and two hours for the backup itself."""
_STAGGER_MINUTES = 10
_MARGIN = 256 << 20
"""Bytes that stay free above the level at which a controller ejects itself, for what others write meanwhile."""


class Backup(Scheduled, Provisioned, Supervised, Monitored):
    """Facts: age (seconds since the start of the newest archive that this host sees; null if none); restoring."""

    name = NAME
    by_default = False
    declined_by = "BACKUP-NONE"
    strategies = (LOCAL,)
    needs = (Needs("galera", "local", soft=True),)
    # The scratch server of `verify`, also with an external database.
    packages = ("age", "mariadb-server-core")
    options = BackupOptions
    log_units = (f"{_UNIT}.service",)
    jobs = log_units

    def extra_packages(self, cloud: Cloud) -> Iterable[str]:
        return ("python3-boto3",) if options(cloud).s3 else ()

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        chosen = options(cloud)
        own = settings(cloud, vault, host.name, recipients(cloud, vault), chosen.folder)
        own |= {"keep": chosen.keep, "hour": chosen.hour, "verify": chosen.verify, "keys_file": _KEYS}
        authority = None
        if bucket := chosen.s3:
            own["s3"], authority = bucket_settings(bucket, "services.backup.s3", _BUCKET_CA)
        yield File(path=PROGRAM, content=on_host("database_backup.py"))
        yield File(path=_CONF, content=json.dumps(own, indent=1) + "\n", mode=0o600, secret=True)
        yield File(path=_KEYS, content="".join(f"{each}\n" for each in own["recipients"]))
        yield File(path=_BUCKET_CA, content=authority) if authority else Absent(path=_BUCKET_CA)
        service = [
            ("ExecStart", " ".join((*COMMAND, "nightly"))),
            ("TimeoutStartSec", str(TIMEOUT_S)),
            ("PrivateTmp", "yes"),
            ("Nice", "19"),
        ]
        mounts = ("RequiresMountsFor", chosen.folder)
        start = chosen.hour * 60 + _STAGGER_MINUTES * cloud.services[self.name].hosts[::-1].index(host)
        when = f"OnCalendar={start // 60 % 24:02}:{start % 60:02} UTC"
        yield from periodic(_UNIT, "Database backup", when, "Persistent=true", needs=mounts, service=service)

    def health(self, cloud: Cloud, host: Host) -> Command:
        # A failed backup is a line of `status`. It must not block a rolling restart or a drill.
        return Command(awaits="the backup's timer to be active", argv=("systemctl", "is-active", f"{_UNIT}.timer"))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="a backup", argv=(*COMMAND, "age"))

    def status_lines(self, cloud: Cloud, facts: Mapping[str, FactsByHost]) -> Iterable[StatusLine]:
        if any(member.get("restoring") for member in facts[self.name].values()):
            yield StatusLine(f"{RESTORING}: the APIs stay down until it ends", trouble=True, code="RESTORE-UNFINISHED")
        ages = {host: member["age"] for host, member in facts[self.name].items() if "age" in member}
        for host, age in ages.items():
            if age is None or age > STALE_S:
                found = "there is none" if age is None else f"the newest is {age / 3600:.0f} h old"
                yield StatusLine(f"backups on {host}: {found}", trouble=True, code="BACKUP-STALE")
        if taken := [age for age in ages.values() if age is not None]:
            yield StatusLine(f"the newest backup is {min(taken) / 3600:.1f} h old", code="BACKUP-AGE")

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Last, when all databases exist. A wrong key, folder or bucket shows now, not at night, and a new
        key has an archive at once."""
        take = 'systemctl start "$1" || { journalctl --unit "$1" --output cat --lines 8 >&2; exit 1; }'
        chosen = options(cloud)
        # A plan evaluates this while the hosts still have the previous settings.
        done = Command(
            awaits="a backup", argv=(*COMMAND, "age", chosen.s3.url.rstrip("/") if chosen.s3 else chosen.folder)
        )
        for host in cloud.services[self.name].hosts[::-1]:
            yield Step(
                name=f"take the first backup on {host.name}",
                host=host.name,
                done=done,
                run=Command.shell(take, "sh", f"{_UNIT}.service", timeout=TIMEOUT_S),
                remedy=f"correct services.backup, or see nines logs {host.name} backup",
                advisory=True,
            )


def bucket_settings(bucket: Bucket, key: str, ca_path: str) -> tuple[dict[str, str], str | None]:
    """The settings of `onhost/backup_stores.py`, and the certificates to write to `ca_path`. `key`: where the cloud
    file has the bucket. Raises NinesError."""
    authority = bucket.ca_file and read_authority(bucket.ca_file, f"{key}.ca_file")
    found = dict(zip(("endpoint", "bucket", "prefix"), bucket.parts, strict=True)) | {
        "region": bucket.region,
        "access_key": bucket.access_key,
        "secret_key": read_password(bucket.key_file, f"{key}.key_file"),
        "authority": ca_path if authority else "/etc/ssl/certs/ca-certificates.crt",
    }
    return found, authority


def settings(cloud: Cloud, vault: Vault, host: str, readers: Iterable[str], folder: str) -> dict[str, Any]:
    """The settings of `onhost/database_backup.py` for one archive in a folder, without retention."""
    databases = ["fournines", *sorted(name for each in database.declared(cloud) for name in each.schemas)]
    found = {"cloud": cloud.name, "host": host, "folder": folder, "recipients": list(readers), "databases": databases}
    found |= {"signing_key": vault.password(SIGNING_KEY)}
    found |= {"reserve": _MARGIN + (disk_reserve(cloud) if "rabbitmq" in cloud.services else 0)}
    cells = {
        cell: {"server": cell_access.client_options(cloud, cell), "databases": cell_access.SCHEMAS}
        for cell in cloud.cells
    }
    return {**found, "cells": cells} if cells else found
