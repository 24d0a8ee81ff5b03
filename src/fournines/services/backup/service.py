"""Nightly database backups, encrypted with age. Deployed only if the cloud file names `backup`.

Every controller takes its own, so no leader is needed, and archives on local disks survive the loss of the others.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import Annotated

from pydantic import AfterValidator, Field, PositiveInt

from fournines.model.cloud import Cloud, Host, Needs
from fournines.model.offers import Complaint
from fournines.model.resources import Directory, File, Resource, Unit
from fournines.model.spec import fields
from fournines.model.steps import Command, Step
from fournines.model.strategies import LOCAL
from fournines.programs import on_host
from fournines.services import Options, Remark, Said, Service
from fournines.services.external import read_text, unusable
from fournines.services.openstack.common import database
from fournines.services.render import timer, unit
from fournines.state import Vault

_UNIT = "fournines-backup"
_PROGRAM = "/usr/local/lib/fournines/database_backup.py"
_CONF = "/etc/fournines/backup.json"
_PUBLIC_KEY = re.compile(r"age1[02-9ac-hj-np-z]{58}|ssh-(?:ed25519|rsa) [A-Za-z0-9+/]+=*")
_STAGGER_MINUTES = 10
_TIMEOUT_S = 4 * 3600
_STALE_S = 26 * 3600
"""A day, and two hours for the backup itself."""


def _folder(path: str) -> str:
    if not re.fullmatch(r"(/\w[\w.-]*)+/?", path, re.ASCII):
        raise ValueError("must be an absolute path of letters, digits, `.`, `-` and `_`, such as /mnt/backup")
    return path.rstrip("/")


class BackupOptions(Options):
    recipients_file: fields.Path | None = None
    """Required: a file on this machine with age or SSH public keys, one a line. Each can decrypt the archives."""
    folder: Annotated[str, AfterValidator(_folder)] = "/var/backups/fournines"
    """Where each controller writes its archives. It may be a mount that they share."""
    hour: int = Field(default=2, ge=0, le=23)
    """The hour (UTC) at which the first controller starts. The others follow at intervals of 10 minutes."""
    keep: PositiveInt = 14
    """The number of archives that each controller keeps."""


class Backup(Service):
    """Facts: age (seconds since the start of this host's newest archive; null if it has none)."""

    name = "backup"
    by_default = False
    strategies = (LOCAL,)
    needs = (Needs("galera", "local", soft=True),)
    packages = ("age",)
    options = BackupOptions
    log_units = (f"{_UNIT}.service",)
    jobs = log_units

    def complaints(self, cloud: Cloud) -> Iterable[Complaint]:
        if self._options(cloud).recipients_file is None:
            text = "services.backup needs recipients_file: a file with the public key that `age-keygen` prints"
            yield Complaint(("services", self.name), text)

    def resources(self, cloud: Cloud, host: Host, vault: Vault) -> Iterable[Resource]:
        options = self._options(cloud)
        settings = {
            "cloud": cloud.name,
            "host": host.name,
            "folder": options.folder,
            "keep": options.keep,
            "recipients": _recipients(str(options.recipients_file)),
            "databases": ["fournines", *sorted(name for each in database.declared(cloud) for name in each.schemas)],
        }
        yield Directory(path="/etc/fournines")
        yield Directory(path="/usr/local/lib/fournines")
        yield File(path=_PROGRAM, content=on_host("database_backup.py"))
        yield File(path=_CONF, content=json.dumps(settings, indent=1) + "\n")
        description, path = "Database backup", f"/etc/systemd/system/{_UNIT}"
        service = [
            ("Type", "oneshot"),
            ("ExecStart", f"/usr/bin/python3 -IS {_PROGRAM} {_CONF} take"),
            ("TimeoutStartSec", str(_TIMEOUT_S)),
            ("PrivateTmp", "yes"),
            ("Nice", "19"),
        ]
        mounts = [("RequiresMountsFor", options.folder)]
        yield File(path=f"{path}.service", content=unit(description, unit=mounts, service=service, wanted_by=None))
        start = options.hour * 60 + _STAGGER_MINUTES * cloud.services[self.name].hosts.index(host)
        when = f"OnCalendar={start // 60 % 24:02}:{start % 60:02} UTC"
        yield File(path=f"{path}.timer", content=timer(description, when, "Persistent=true"))
        yield Unit(name=f"{_UNIT}.timer", reads=(f"{path}.timer",))

    def health(self, cloud: Cloud, host: Host) -> Command:
        # A failed backup is a line of `status`. It must not block a rolling restart or a drill.
        return Command(awaits="the backup's timer to be active", argv=("systemctl", "is-active", f"{_UNIT}.timer"))

    def facts(self, cloud: Cloud, host: Host) -> Command:
        return Command(awaits="a database backup", argv=("python3", "-IS", _PROGRAM, _CONF, "age"))

    def remarks(self, cloud: Cloud, facts: Mapping[str, Said]) -> Iterable[Remark]:
        ages = {host: member["age"] for host, member in facts[self.name].items() if "age" in member}
        for host, age in ages.items():
            if age is None or age > _STALE_S:
                found = "there is none" if age is None else f"the newest is {age / 3600:.0f} h old"
                yield Remark(f"database backups of {host}: {found}", trouble=True, code="BACKUP-STALE")
        if taken := [age for age in ages.values() if age is not None]:
            yield Remark(f"the newest database backup is {min(taken) / 3600:.1f} h old", code="BACKUP-AGE")

    def last_steps(self, cloud: Cloud, vault: Vault) -> Iterable[Step]:
        """Last, when all databases exist. A wrong key or folder shows now, not at night."""
        take = 'systemctl start "$1" || { journalctl --unit "$1" --output cat --lines 8 >&2; exit 1; }'
        for host in cloud.services[self.name].hosts:
            yield Step(
                name=f"take the first database backup on {host.name}",
                host=host.name,
                done=self.facts(cloud, host),
                run=Command(awaits="", argv=("sh", "-c", take, "sh", f"{_UNIT}.service"), timeout=_TIMEOUT_S),
                remedy=f"correct services.backup, or see nines logs {host.name} backup",
                advisory=True,
            )

    def _options(self, cloud: Cloud) -> BackupOptions:
        return BackupOptions.model_validate(cloud.services[self.name].options)


def _recipients(path: str) -> list[str]:
    """Only the public keys, so that a private key that was named by mistake never reaches a host."""
    key, found = "services.backup.recipients_file", list[str]()
    for number, line in enumerate(read_text(path, key).removeprefix("\ufeff").splitlines(), 1):
        if (words := line.split()) and not words[0].startswith("#"):
            public = " ".join(words[:2] if words[0].startswith("ssh-") else words)
            if not _PUBLIC_KEY.fullmatch(public):
                raise unusable(path, key, f"line {number} is not a public key (age1..., ssh-ed25519 or ssh-rsa)")
            found.append(public)
    if not found:
        raise unusable(path, key, "it has no public key")
    return found
