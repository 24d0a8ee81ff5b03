"""Prepares this machine for a restore. What it already has is never overwritten.

An archive chooses no path: outside the state folder, only files are written that the operator's own cloud file names.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from fournines.errors import NinesError
from fournines.model.cloud import Cloud
from fournines.ops.restore.archive import Archive
from fournines.state import State, write_private
from fournines.state.snapshot import Snapshot

_UNVERIFIED = "cloud.unverified.yaml"
"""In the cloud's state folder. Nothing reads it unless the operator names it."""


def cloud_file(archive: Archive, *, own_state: bool) -> Path:
    """The cloud file of the last apply, or else the archive's if that is verified. Raises NinesError."""
    state = State(archive.manifest.cloud)
    if state.cloud_file.exists():
        return state.cloud_file
    if archive.state is None:
        raise _lacks(archive, "cloud file", "name it with --cloud")
    if not own_state:
        write_private(copy := state.folder / _UNVERIFIED, archive.state.cloud_file)
        raise NinesError(
            f"the cloud file in {archive.name} is not verified, and it says which hosts get which of your files",
            f"name your own with --cloud. Or read {copy}, and name that",
            code="RESTORE-CLOUD-UNNAMED",
        )
    write_private(state.cloud_file, archive.state.cloud_file)
    return state.cloud_file


def require_own(archive: Archive, cloud: Cloud) -> None:
    if archive.manifest.cloud != cloud.name:
        message = f"{archive.name} is a backup of the cloud {archive.manifest.cloud}, not of {cloud.name}"
        raise NinesError(message, "name another archive or cloud", code="RESTORE-FOREIGN")


def install(archive: Archive, cloud: Cloud, state: State, *, named: bool) -> Iterator[Path]:
    """Write the vault and the files that the cloud file names, where missing, and yield them. `named`: the operator
    chose the cloud file. Raises NinesError."""
    if archive.state is None:
        if not state.vault().used:
            raise _lacks(archive, "vault", f"copy the cloud's vault to {state.vault_folder}")
        return
    yield from install_vault(archive.state, state)
    if not named and (missing := _missing(archive.state, cloud)):
        raise NinesError(
            f"the cloud file names files that this machine lacks: {', '.join(missing)}",
            f"to create them from the archive, run this again with --cloud {state.cloud_file}",
            code="RESTORE-CLOUD-UNNAMED",
        )
    yield from install_files(archive.state, cloud)


def install_vault(stored: Snapshot, state: State) -> Iterator[Path]:
    if not state.vault().used:
        stored.install(state.vault_folder)
        yield state.vault_folder


def install_files(stored: Snapshot, cloud: Cloud) -> Iterator[Path]:
    """Raises NinesError."""
    for name in _missing(stored, cloud):
        path = Path(name).expanduser()
        try:
            path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
            write_private(path, stored.files[name])
        except PermissionError:
            remedy = f"create {path.parent} for this user, then run it again"
            raise NinesError(f"cannot write {path}", remedy, code="LOCAL-WRITE-FAILED") from None
        yield path


def _missing(stored: Snapshot, cloud: Cloud) -> list[str]:
    return [name for name in cloud.named_files() if name in stored.files and not Path(name).expanduser().exists()]


def _lacks(archive: Archive, what: str, remedy: str) -> NinesError:
    return NinesError(f"neither this machine nor {archive.name} has the {what}", remedy, code="RESTORE-NO-STATE")
