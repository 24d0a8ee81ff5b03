"""Which archives a store has, and which of them have expired.

Hosts cannot decrypt archives, so an empty file `ARCHIVE.FLAG` records each defect: `lacks-CELL`, or `unverified`.
"""

import calendar
import contextlib
import re
import time
from typing import Any

from fournines.services.backup.onhost.backup_stores import Store

STAMP = "%Y%m%dT%H%M%SZ"
DAY_S = 86400
UNVERIFIED = "unverified"
_NAME = re.compile(r"([a-z][a-z0-9-]*?)-(\d{8}T\d{6}Z)-[\w.-]+\.tar\.age")


def archives(cloud: str, sizes: "dict[str, int]") -> "list[dict[str, Any]]":
    """The cloud's archives, oldest first. The store may also hold those of other clouds."""
    names = sorted((found[1], name) for name in sizes if (found := claimed_by_name(name)) and found[0] == cloud)
    return [{"name": name, "time": at, "bytes": sizes[name]} for at, name in names]


def claimed_by_name(name: str) -> "tuple[str, int] | None":
    """The cloud and the Unix time in an archive's name; None if it is not named like one."""
    with contextlib.suppress(ValueError):
        if found := _NAME.fullmatch(name):
            return found[1], calendar.timegm(time.strptime(found[2], STAMP))
    return None


def expired(stored: "list[dict[str, Any]]", now: int, keep: int) -> "list[str]":
    """The names to delete. Each archive has `name`, `time` and optionally `flags`. Exactly these stay:

    - all of today and of the latest other days that have an archive, `keep` days in all;
    - the newest without any flag;
    - for each flag, the newest without it: the last copy of a dead cell, and the last verified archive.
    """
    days = sorted({each["time"] // DAY_S for each in stored} - {now // DAY_S}, reverse=True)
    # After the clock was set back, an archive "from the future" is older than today's.
    newest_first = sorted(stored, key=lambda each: (each["time"] <= now, each["time"]), reverse=True)
    flags = {flag for each in stored for flag in each.get("flags", ())}
    needed = {
        next((each["name"] for each in newest_first if unwanted.isdisjoint(each.get("flags", ()))), None)
        for unwanted in (flags, *({flag} for flag in flags))
        if unwanted
    }
    return [each["name"] for each in stored if each["time"] // DAY_S in days[keep - 1 :] and each["name"] not in needed]


def _flags(name: str, sizes: "dict[str, int]") -> "list[str]":
    suffixes = (each.removeprefix(f"{name}.") for each in sizes if each.startswith(f"{name}."))
    return [each for each in suffixes if each == UNVERIFIED or each.startswith("lacks-")]


def discard(store: Store, name: str) -> None:
    """Deletes an archive, and only then its flags."""
    store.delete(name)
    for flag in _flags(name, store.sizes()):
        store.delete(f"{name}.{flag}")


def prune(store: Store, cloud: str, keep: "int | None") -> bool:
    """Whether it deleted an archive. Today counts towards `keep` only if it has one."""
    sizes, now = store.sizes(), int(time.time())
    stored: list[dict[str, Any]] = [{**each, "flags": _flags(each["name"], sizes)} for each in archives(cloud, sizes)]
    latest = max((each["time"] for each in stored if each["time"] <= now), default=None)
    names = expired(stored, latest, keep) if keep and latest else []
    for name in names:
        discard(store, name)
    return bool(names)
