"""Who wrote an archive. Anyone with a public key can encrypt one, so decrypting it proves nothing.

    this machine's vault, or a fingerprint in the key's file
    -> the vault in the archive has the secret behind that fingerprint, which no host has
    -> that vault's signing key has signed the manifest
    -> the manifest has the checksum of each member

Nothing here writes.
"""

from __future__ import annotations

import hmac
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from fournines.errors import NinesError
from fournines.ops.restore.archive import Archive
from fournines.services.backup.onhost.backup_retention import claimed_by_name
from fournines.services.backup.onhost.database_backup import signature_of
from fournines.services.backup.options import SIGNING_KEY
from fournines.state import Vault, age, snapshot, state_root


@dataclass(frozen=True, slots=True)
class Origin:
    doubt: str | None
    """Why the origin is unknown, for the operator. None: it is verified."""
    own_state: bool
    """The vault, the cloud file and the files in it are verified, even if the databases are not."""


def of_archive(archive: Archive, identities: Sequence[age.Identity]) -> Origin:
    """Raises NinesError if the archive is proven not to be the cloud's.

    Invariant: no doubt only if the manifest is signed with a key from this machine's vault, or from a vault with a
    known fingerprint.
    """
    name, cloud = archive.name, archive.manifest.cloud
    _require_own_name(archive)
    own_state = archive.state is not None and is_own(name, archive.state, cloud, identities)
    if archive.signature is None:
        doubt = (
            f"{name} has no signature. Either an earlier version of nines wrote it, or it is forged and its signature "
            "was removed: nothing in it tells which."
        )
        return Origin(doubt, own_state)
    vault = _local_vault(cloud)
    local = vault.password(SIGNING_KEY) if vault.has(SIGNING_KEY) else None
    enclosed = archive.state.secret(SIGNING_KEY) if archive.state else None
    if _signed_with(archive, local) or (own_state and _signed_with(archive, enclosed)):
        return Origin(None, own_state)
    if local or (enclosed and not _signed_with(archive, enclosed)):
        raise _forged(f"{name} is not signed with the key of {cloud}")
    return Origin(f"{name} has a signature, but {unknown_vault(cloud)}", own_state)


def is_own(name: str, state: snapshot.Snapshot, cloud: str, identities: Sequence[age.Identity]) -> bool:
    """Whether the state is verified as that cloud's. Raises NinesError if it is another's; `name` has it."""
    vault = _local_vault(cloud)
    local = snapshot.local_fingerprint(vault.folder) if vault.used else None
    if vault.used and (not state.belongs_to(vault.folder) or local not in (None, state.fingerprint)):
        raise NinesError(
            f"{name} is forged, or of another cloud named {cloud}: its vault is not {vault.folder}",
            "name another archive. If that vault is the wrong one, move it away and run this again",
            code="RESTORE-FOREIGN",
        )
    known = [local] if local else fingerprints(cloud, identities)
    if known and state.fingerprint not in known:
        raise NinesError(
            f"{name} is forged, or of another cloud named {cloud}: the key's file names another vault",
            "use another archive, or the key's file as it was when that cloud was built",
            code="RESTORE-FOREIGN",
        )
    return bool(known)


def fingerprints(cloud: str, identities: Sequence[age.Identity]) -> Collection[str]:
    return {fingerprint for each in identities for name, fingerprint in each.vaults if name == cloud}


def unknown_vault(cloud: str) -> str:
    return (
        f"neither this machine's vault nor the key's file can tell that it is from {cloud}. It may be forged. "
        "The file that --recovery-key wrote has the vault's fingerprint."
    )


def _local_vault(cloud: str) -> Vault:
    """Not through `State`, which would create a folder."""
    return Vault(state_root() / cloud / "vault")


def _signed_with(archive: Archive, key: str | None) -> bool:
    if key is None or archive.signature is None:
        return False
    return hmac.compare_digest(signature_of(archive.manifest_text, key), archive.signature)


def _require_own_name(archive: Archive) -> None:
    """`latest` goes by names, so a renamed archive could take the place of a newer one."""
    actual = (archive.manifest.cloud, int(archive.manifest.time.timestamp()))
    if claimed_by_name(archive.name) not in (None, actual):
        raise _forged(f"{archive.name} was renamed: it is the backup of {actual[0]} from {archive.time} UTC")


def _forged(message: str) -> NinesError:
    return NinesError(message, "use another archive, and find out who can write to its store", code="BACKUP-FORGED")
