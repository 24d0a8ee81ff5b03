"""What a region copies from the vaults of other regions. With the copies, its own state and backups are complete."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path

from fournines.state.files import write_private

IDENTITY_ADMIN = "identity admin"
"""A dependent region's name for its copy of the admin password."""
REGION_ID = "region id"
"""A secret that identifies a dependent region's vault."""
CREDENTIAL_SECRETS = ("keystone credential 0", "keystone credential 1")
_FILE = "regions.json"


def copy_name(secret: str) -> str:
    """A standby region's name for its copy of that secret."""
    return f"identity {secret}"


@dataclass(frozen=True, slots=True)
class Peer:
    ca: str
    """Its CA certificates. They are trusted only for API servers, never for clients."""
    serial: int = 0
    """The version of its vault when `ca` or the admin password last changed. An older copy of that vault is ignored."""
    admin_project: str = ""
    """In the identity region: the ID of the project `admin`."""


def read(vault: Path) -> dict[str, Peer]:
    path = vault / _FILE
    return {name: Peer(**each) for name, each in json.loads(path.read_text()).items()} if path.exists() else {}


def write(vault: Path, peers: Mapping[str, Peer]) -> None:
    if peers != read(vault):
        vault.mkdir(parents=True, exist_ok=True, mode=0o700)
        write_private(vault / _FILE, json.dumps({name: asdict(each) for name, each in peers.items()}, indent=1))
