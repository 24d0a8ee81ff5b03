"""The probes' S3 objects: one bucket, which a drill creates and deletes, with contents derived from the keys."""

from __future__ import annotations

import hashlib

from fournines.model.names import PROBE_PREFIX

SIZE = 16 * 1024


def path(key: str = "") -> str:
    """The URL path of an object, or of the bucket."""
    return f"/{PROBE_PREFIX}/{key}" if key else f"/{PROBE_PREFIX}"


def content(key: str) -> bytes:
    """The content of the object with this key, unique per key."""
    return hashlib.shake_256(key.encode()).digest(SIZE)
