"""The recovery key: a private key of age that is kept away from the operator's machine.

It opens the cloud's backups and the state on its hosts. Its file also has the fingerprint of each cloud's vault, in a
comment, by which a machine without the vault tells the real one from a forged one. The vault has only its public key.
"""

from __future__ import annotations

import os
from pathlib import Path

from fournines.errors import NinesError
from fournines.state import State, age, snapshot, write_private

_FILE = "recovery-key.pub"
"""In the vault."""


def recipient(vault: Path) -> str | None:
    """The public key, if the cloud has a recovery key."""
    path = vault / _FILE
    return path.read_text().strip() if path.exists() else None


def enroll(state: State, path: Path) -> bool:
    """Make the key in that file the cloud's recovery key, in place of an earlier one. Creates a missing file, and
    returns whether it did. Idempotent. The caller holds the cloud's lock. Raises NinesError."""
    path = path.expanduser()
    if path.resolve().is_relative_to(state.folder.resolve()):
        raise _unusable(path, "it would be lost with the state folder", "name a file elsewhere")
    try:
        created = not path.exists()
        if created:
            _create(state, path)
        identity = _read(path)
        state.vault().ca()
        # The file is out of reach from now on, so not even a CA that is replaced by hand may change the fingerprint.
        snapshot.pin_identity(state.vault_folder)
        fingerprint = snapshot.local_fingerprint(state.vault_folder)
        if (state.cloud, fingerprint) not in identity.vaults:
            separator = "" if path.read_text().endswith("\n") else "\n"
            _write(path, os.O_APPEND, f"{separator}{age.VAULT_COMMENT} {state.cloud} {fingerprint}\n")
    except OSError as error:
        raise _unusable(path, str(error.strerror), "name a file that this user may write") from None
    # Last, so that no vault has a key whose file is incomplete.
    write_private(state.vault_folder / _FILE, f"{identity.recipient}\n")
    return created


def _create(state: State, path: Path) -> None:
    # A script on a machine that does not keep the file would otherwise replace the key at each run.
    if recipient(state.vault_folder):
        remedy = "omit --recovery-key. To replace the key, name a file that `age-keygen -o FILE` wrote"
        raise _unusable(path, f"it does not exist, and {state.cloud} already has a recovery key", remedy)
    _write(path, os.O_CREAT | os.O_EXCL, age.new_key())


def _read(path: Path) -> age.Identity:
    identity = age.read_identities(path)[0] if path.is_file() else None
    if identity is None or not identity.recipient.startswith("age1"):
        raise _unusable(path, "it is not a file with a key of age", "name a new file, or one that age-keygen wrote")
    return identity


def _write(path: Path, flags: int, text: str) -> None:
    with open(os.open(path, os.O_WRONLY | flags, 0o600), "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())


def _unusable(path: Path, why: str, remedy: str) -> NinesError:
    return NinesError(f"cannot use {path} for the recovery key: {why}", remedy, code="RECOVERY-KEY-UNUSABLE")
