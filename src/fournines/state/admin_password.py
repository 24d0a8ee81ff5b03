"""What to try when Keystone rejects the admin user's password, which a rotation may have changed meanwhile."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from fournines.state import state_root
from fournines.state.vault import Vault


def vaults(own: Vault) -> tuple[str, ...]:
    """The folders that may have it. A dependent region's copy is only as new as its last `plan` or `apply`."""
    identity = (state_root() / name / "vault" for name, peer in own.peers().items() if peer.admin_project)
    return (*map(str, identity), str(own.folder))


def alternatives(folders: Iterable[str], rejected: str) -> list[str]:
    """Empty unless the password was or is being rotated, so that a wrong one causes no further failed logins."""
    found = dict.fromkeys(each for folder in folders for each in Vault(Path(folder)).admin_passwords())
    return [each for each in found if each != rejected]
