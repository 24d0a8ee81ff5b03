"""Everything that an operator's machine needs to run a cloud, as one encrypted file: `state.tar.age`.

Hosts store it for other operators, and backups contain it. The format is in docs/recover/backup.md.
"""

from __future__ import annotations

import hashlib
import io
import json
import os
import shutil
import tarfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from urllib.parse import quote, unquote

from fournines.state import age
from fournines.state.files import write_private
from fournines.state.peers import REGION_ID

_VERSION = "version.json"
_IDENTITY = "identity.key"
_CONSTANT_SECRET = "keystone credential 0"  # noqa: S105 - a name
"""Every cloud with a Keystone has it, and rows of its database are encrypted with it."""


@dataclass(frozen=True, slots=True)
class Version:
    serial: int = 0
    """Increases with each change."""
    digest: str = ""
    author: str = ""

    @staticmethod
    def parse(data: bytes) -> Version:
        found = json.loads(data)
        return Version(int(found["serial"]), str(found["digest"]), str(found["author"]))

    def supersedes(self, local: Version) -> bool:
        """At the same serial the stored one wins: the local one then never reached a host."""
        return self.serial >= local.serial and self.digest != local.digest


@dataclass(frozen=True, slots=True)
class Snapshot:
    vault: Mapping[str, bytes]
    """The vault's files by name."""
    cloud_file: bytes
    files: Mapping[str, bytes]
    """The files that the cloud file names, by their path as written there."""

    @property
    def version(self) -> Version:
        return Version.parse(self.vault[_VERSION])

    @property
    def fingerprint(self) -> str | None:
        """See `local_fingerprint`."""
        return _fingerprint(self.vault)

    def secret(self, name: str) -> str | None:
        return json.loads(self.vault.get("secrets.json", b"{}")).get(name)

    def belongs_to(self, vault: Path) -> bool:
        """Whether that vault is an older or newer state of the same cloud."""
        both = (self.vault.get("secrets.json"), _read_vault(vault).get("secrets.json"))
        secrets = [json.loads(each or b"{}") for each in both]
        ours, theirs = (each.get(_CONSTANT_SECRET) or each.get(REGION_ID) for each in secrets)
        return ours == theirs

    def install(self, vault: Path) -> None:
        """Make that folder this snapshot's vault. Its previous content is copied beside it. Safe to repeat."""
        if old := _read_vault(vault):
            shutil.copytree(vault, vault.with_name(f"vault.{local_version(vault).serial}"), dirs_exist_ok=True)
        vault.mkdir(parents=True, exist_ok=True, mode=0o700)
        for name in old.keys() - self.vault.keys():
            (vault / name).unlink()
        # The version last, since it marks the folder as complete.
        for name in sorted(self.vault, key=lambda name: name == _VERSION):
            write_private(vault / name, self.vault[name])

    def seal(self, recipients: Iterable[str]) -> bytes:
        members = {"cloud.yaml": self.cloud_file}
        members |= {f"vault/{name}": data for name, data in self.vault.items()}
        members |= {f"files/{quote(path, safe='')}": data for path, data in self.files.items()}
        plain = io.BytesIO()
        with tarfile.open(fileobj=plain, mode="w") as tar:
            for name, data in members.items():
                member = tarfile.TarInfo(name)
                member.size, member.mode = len(data), 0o600
                tar.addfile(member, io.BytesIO(data))
        return age.encrypt(plain.getvalue(), recipients)


def unseal(sealed: bytes, identities: Sequence[age.Identity]) -> Snapshot:
    """Raises DecryptionError."""
    plain = io.BytesIO()
    age.decrypt(io.BytesIO(sealed), plain, identities)
    plain.seek(0)
    folders: dict[str, dict[str, bytes]] = {"": {}, "vault": {}, "files": {}}
    try:
        with tarfile.open(fileobj=plain) as tar:
            for member in tar:
                folder, _, name = member.name.rpartition("/")
                if member.isfile() and not name.startswith(".") and (file := tar.extractfile(member)):
                    folders[folder][name] = file.read()
        Version.parse(folders["vault"][_VERSION])
        _fingerprint(folders["vault"])
        if not all(isinstance(each, str) for each in json.loads(folders["vault"].get("secrets.json", b"{}")).values()):
            raise TypeError("a secret is no text")
        files = {unquote(name): data for name, data in folders["files"].items()}
        return Snapshot(folders["vault"], folders[""]["cloud.yaml"], files)
    except (tarfile.TarError, KeyError, ValueError, TypeError, AttributeError) as error:
        raise age.DecryptionError(f"unexpected content: {error!r}") from None


def take(vault: Path, cloud_file: bytes, named: Iterable[str], author: str) -> Snapshot:
    """The current state. Records a new version in the vault if it has changed. The caller holds the cloud's lock."""
    paths = {name: Path(name).expanduser() for name in named}
    files = {name: path.read_bytes() for name, path in paths.items() if os.access(path, os.R_OK) and path.is_file()}
    content = {name: data for name, data in _read_vault(vault).items() if name != _VERSION}
    digest = hashlib.sha256(repr((sorted(content.items()), cloud_file, sorted(files.items()))).encode()).hexdigest()
    if digest != (last := local_version(vault)).digest:
        write_private(vault / _VERSION, json.dumps(asdict(Version(last.serial + 1, digest, author))))
    return Snapshot(_read_vault(vault), cloud_file, files)


def local_version(vault: Path) -> Version:
    path = vault / _VERSION
    return Version.parse(path.read_bytes()) if path.exists() else Version()


def own_identity(vault: Path) -> age.Identity | None:
    """The key with which any copy of this vault opens the cloud's snapshots. None: the vault has not been used.

    No host knows even its public key, so no host can forge a snapshot.
    """
    return age.seeded_identity(_seed(_read_vault(vault))) if (vault / "ca.key").exists() else None


def local_fingerprint(vault: Path) -> str | None:
    """The same for all states of a cloud, across rotations. It is no secret, but only someone who had the vault can
    write a snapshot that has it. None: the vault has not been used."""
    return _fingerprint(_read_vault(vault))


def _fingerprint(files: Mapping[str, bytes]) -> str | None:
    return hashlib.sha256(b"fournines vault\0" + _seed(files)).hexdigest() if "ca.key" in files else None


def pin_identity(vault: Path) -> None:
    """Keep `own_identity` when the CA is replaced, so that other operators can still fetch the state."""
    write_private(vault / _IDENTITY, _seed(_read_vault(vault)).hex())


def _seed(files: Mapping[str, bytes]) -> bytes:
    return bytes.fromhex(files[_IDENTITY].decode()) if _IDENTITY in files else age.derived_seed(files["ca.key"])


def _read_vault(vault: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in sorted(vault.glob("[!.]*")) if path.is_file()}
