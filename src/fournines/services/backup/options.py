"""The keys of `services.backup`."""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import AfterValidator, Field, PositiveInt

from fournines.model.cloud import Cloud
from fournines.model.spec import fields
from fournines.services import Options
from fournines.services.external import HOST_PATTERN, read_text, unusable
from fournines.state import Vault, age, recovery_key

NAME = "backup"
FOLDER = "/var/backups/fournines"
SIGNING_KEY = "backup signature"
"""The name of the vault's secret with which controllers sign archives."""
_BUCKET_URL = re.compile(rf"(https?://{HOST_PATTERN}(?::\d{{1,5}})?)/([\w.-]+)((?:/[\w.-]+)*)/?", re.ASCII)


def _folder(path: str) -> str:
    if not re.fullmatch(r"(/\w[\w.-]*)+/?", path, re.ASCII):
        raise ValueError("must be an absolute path of letters, digits, `.`, `-` and `_`, such as /mnt/backup")
    return path.rstrip("/")


def _bucket_url(url: str) -> str:
    if not _BUCKET_URL.fullmatch(url):
        raise ValueError("must be https://SERVER/BUCKET, with an optional port and folder")
    return url


class Bucket(Options):
    url: Annotated[str, AfterValidator(_bucket_url)]
    """An existing bucket outside this cloud, as `https://SERVER/BUCKET` or `https://SERVER/BUCKET/FOLDER`."""
    access_key: str
    """The ID of a key that may list, put, get and delete objects there."""
    key_file: fields.Path
    """A file on this machine with the secret key."""
    region: str = "us-east-1"
    """The region in the requests' signature."""
    ca_file: fields.Path | None = None
    """CA certificates for the server. Default: those of the system."""

    @property
    def parts(self) -> tuple[str, str, str]:
        """(endpoint, bucket, prefix of the objects' keys)."""
        found = _BUCKET_URL.fullmatch(self.url)
        assert found is not None  # noqa: S101
        return found[1], found[2], f"{found[3]}/".removeprefix("/")


class BackupOptions(Options):
    recipients_file: fields.Path | None = None
    """A file on this machine with age or SSH public keys, one a line. Each can decrypt the archives, as the recovery
    key can."""
    folder: Annotated[str, AfterValidator(_folder)] = FOLDER
    """Where the controllers write the archives, unless `s3` is set. It may be a mount that they share."""
    s3: Bucket | None = None
    """A bucket for the archives."""
    hour: int = Field(default=2, ge=0, le=23)
    """The hour (UTC) at which the last controller starts. The others follow at intervals of 10 minutes, unless they
    find that night's archive."""
    keep: PositiveInt = 14
    """The archives of this many days are kept. Days without an archive do not count."""
    verify: bool = False
    """Load each nightly backup into a scratch server and compare it, as `nines backup --verify` does."""


def options(cloud: Cloud) -> BackupOptions:
    return BackupOptions.model_validate(cloud.services[NAME].options)


def recipients(cloud: Cloud, vault: Vault) -> list[str]:
    """The public keys that open the backups and the state on the hosts. Raises NinesError."""
    path = options(cloud).recipients_file if NAME in cloud.services else None
    found = _read_recipients(path) if path else []
    own = recovery_key.recipient(vault.folder)
    return [*found, own] if own and own not in found else found


def _read_recipients(path: str) -> list[str]:
    """Refuses all but public keys, so that a private key that was named by mistake never reaches a host."""
    key = "services.backup.recipients_file"
    found: list[str] = []
    for number, line in enumerate(read_text(path, key).removeprefix("\ufeff").splitlines(), 1):
        if (words := line.split()) and not words[0].startswith("#"):
            found.append(" ".join(words[:2] if words[0].startswith("ssh-") else words))
            try:
                age.check_recipient(found[-1])
            except ValueError:
                why = f"line {number} is not a public key (age1..., ssh-ed25519 or ssh-rsa)"
                raise unusable(path, key, why) from None
    if not found:
        raise unusable(path, key, "it has no public key")
    return found
