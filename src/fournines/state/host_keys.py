"""The SSH host keys of real hosts, in two known_hosts files whose entries are named by host, not by address.

    vault/known_hosts   pinned for all operators
    ssh/confirmed       confirmed on this machine, and not yet in the vault; it takes precedence

Only a run with the cloud's lock may write the vault, and the lock needs SSH. So a key is first confirmed, then shared.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from fournines.state.files import write_private


@dataclass(frozen=True, slots=True)
class HostKeys:
    """A key is its type and its base64 text, separated by a space."""

    folder: Path
    """The cloud's state folder."""

    @property
    def accepted_file(self) -> Path:
        """Keys by address, which releases without `nines trust` stored at first contact. Only read."""
        return self.folder / "ssh/known_hosts"

    @property
    def _confirmed(self) -> Path:
        return self.folder / "ssh/confirmed"

    @property
    def _shared(self) -> Path:
        return self.folder / "vault/known_hosts"

    def pinned(self) -> dict[str, str]:
        """Host -> its key."""
        return _read(self._shared) | _read(self._confirmed)

    def file_of(self, host: str) -> Path | None:
        """The file that pins this host's key, if one does."""
        return next((file for file in (self._confirmed, self._shared) if host in _read(file)), None)

    def confirm(self, keys: Mapping[str, str]) -> None:
        """Pin these keys on this machine, instead of the hosts' former ones."""
        _update(self._confirmed, keys)

    def share(self) -> None:
        """Move the confirmed keys into the vault. The caller holds the cloud's lock, and has no SSH call starting."""
        _update(self._shared, _read(self._confirmed))
        self._confirmed.unlink(missing_ok=True)

    def forget(self) -> None:
        for file in (self._confirmed, self._shared, self.accepted_file):
            file.unlink(missing_ok=True)


def _read(file: Path) -> dict[str, str]:
    try:
        lines = file.read_text().splitlines()
    except FileNotFoundError:
        return {}
    return {host: key for host, _, key in (line.partition(" ") for line in lines)}


def _update(file: Path, keys: Mapping[str, str]) -> None:
    if keys:
        file.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        write_private(file, "".join(f"{host} {key}\n" for host, key in sorted({**_read(file), **keys}.items())))
