"""Certificates that are issued ahead, for one key, until the CA expires. Hosts switch to each by themselves.

No host needs a CA's key or another host for that, and none can get a certificate for another name.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import TypedDict

Entry = TypedDict("Entry", {"from": int, "until": int, "pem": str})
"""A certificate, the Unix time from which hosts use it, and its expiry."""

OWN_SERIAL_BITS = 64
"""The certificates of one series differ only in the last bits of their serial numbers."""


def same(serial: int, other: int) -> bool:
    """Whether the certificates with these serial numbers are of one series."""
    return serial >> OWN_SERIAL_BITS == other >> OWN_SERIAL_BITS


def file_of(folder: Path, name: str) -> Path:
    return folder / f"{name}.series"


def read(folder: Path, name: str) -> list[Entry]:
    """The series that begins with the stored certificate of that name. Empty if there is none."""
    try:
        found: list[Entry] = json.loads(file_of(folder, name).read_bytes())
        first = (folder / f"{name}.pem").read_text()
    except FileNotFoundError:
        return []
    return found if found[0]["pem"] == first else []
