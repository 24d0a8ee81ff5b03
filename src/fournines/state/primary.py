"""Which region runs Keystone, in a cloud with a standby region. A vault has this record only after a promotion."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from pathlib import Path

from fournines.state.files import write_private

_FILE = "primary.json"


@dataclass(frozen=True, slots=True, order=True)
class Primary:
    term: int = 0
    """The number of promotions."""
    cloud: str = ""
    """Empty in term 0: the cloud whose file has `identity.shared_with`."""


def read(vault: Path) -> Primary:
    try:
        return Primary(**json.loads((vault / _FILE).read_text()))
    except (FileNotFoundError, NotADirectoryError, PermissionError):
        return Primary()


def newest(vaults: Iterable[Path]) -> Primary:
    return max(map(read, vaults))


def record(vault: Path, primary: Primary) -> None:
    """Never lowers the term. The caller holds the cloud's lock."""
    if primary.term > read(vault).term:
        vault.mkdir(parents=True, exist_ok=True, mode=0o700)
        write_private(vault / _FILE, json.dumps(asdict(primary)))


def forget(vault: Path) -> None:
    """For a lab whose regions were all removed."""
    (vault / _FILE).unlink(missing_ok=True)
