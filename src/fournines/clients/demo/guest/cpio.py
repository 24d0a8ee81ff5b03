"""Writes an initramfs: a cpio archive in the `newc` format."""

from __future__ import annotations

import stat
from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Entry:
    """One path of the archive, owned by root."""

    path: str
    """Without a leading `/`."""
    mode: int
    """File type and permissions, as in stat(2)."""
    content: bytes = b""
    """A file's bytes, or a symlink's target."""


def folder(path: str) -> Entry:
    return Entry(path, stat.S_IFDIR | 0o755)


def file(path: str, content: bytes, permissions: int = 0o644) -> Entry:
    return Entry(path, stat.S_IFREG | permissions, content)


def link(path: str, target: str) -> Entry:
    return Entry(path, stat.S_IFLNK | 0o777, target.encode())


def archive(entries: Iterable[Entry]) -> bytes:
    """The uncompressed archive, reproducible. List each folder before its contents."""
    made = bytearray()
    for number, entry in enumerate(entries, 1):
        made += _record(number, entry)
    return bytes(made + _record(0, Entry("TRAILER!!!", 0)))


def _record(number: int, entry: Entry) -> bytes:
    name = entry.path.encode() + b"\0"
    links = 2 if stat.S_ISDIR(entry.mode) else 1
    # inode, mode, uid, gid, nlink, mtime, size, device major and minor, rdev major and minor, name size, checksum
    fields = (number, entry.mode, 0, 0, links, 0, len(entry.content), 0, 0, 0, 0, len(name), 0)
    return _padded(b"070701" + b"".join(b"%08X" % field for field in fields) + name) + _padded(entry.content)


def _padded(data: bytes) -> bytes:
    return data + bytes(-len(data) % 4)
