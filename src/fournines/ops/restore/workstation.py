"""Prepares this machine for a restore. What it already has is never overwritten."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.ops.restore.archive import Archive
from fournines.state import State, write_private


def cloud_file(archive: Archive) -> Path:
    """The cloud file of the last apply, or else the archive's. Raises NinesError."""
    state = State(archive.manifest.cloud)
    _require_own_vault(archive, state)
    if not (path := state.cloud_file).exists():
        if archive.state is None:
            raise _lacks(archive, "cloud file", "name it with --cloud")
        write_private(path, archive.state.cloud_file)
    return path


def require_own(archive: Archive, cloud: Cloud, state: State) -> None:
    """Raise NinesError if the archive is of another cloud, even one of the same name."""
    if archive.manifest.cloud != cloud.name:
        message = f"{archive.name} is a backup of the cloud {archive.manifest.cloud}, not of {cloud.name}"
        raise NinesError(message, "name another archive or cloud", code="RESTORE-FOREIGN")
    _require_own_vault(archive, state)


def _require_own_vault(archive: Archive, state: State) -> None:
    if archive.state and _has_vault(state) and not archive.state.belongs_to(state.vault_folder):
        raise NinesError(
            f"{archive.name} is a backup of another cloud named {state.cloud}: its vault is not {state.vault_folder}",
            "name another archive. If that vault is the wrong one, move it away and run this again",
            code="RESTORE-FOREIGN",
        )


def install(archive: Archive, cloud: Cloud, state: State) -> Iterable[Path]:
    """Write the vault and the files that the cloud file names, where missing, and yield them. Raises NinesError."""
    if not _has_vault(state):
        if archive.state is None:
            raise _lacks(archive, "vault", f"copy the cloud's vault to {state.vault_folder}")
        archive.state.install(state.vault_folder)
        yield state.vault_folder
    for name in cloud.named_files():
        if archive.state and name in archive.state.files and not (path := Path(name).expanduser()).exists():
            try:
                path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
                write_private(path, archive.state.files[name])
            except PermissionError:
                remedy = f"create {path.parent} for this user, then run it again"
                raise NinesError(f"cannot write {path}", remedy, code="LOCAL-WRITE-FAILED") from None
            yield path


def _has_vault(state: State) -> bool:
    return state.vault().used


def _lacks(archive: Archive, what: str, remedy: str) -> NinesError:
    return NinesError(f"neither this machine nor {archive.name} has the {what}", remedy, code="RESTORE-NO-STATE")
