"""What an off-site backup must read, given what the store has. Pure.

The store is the only state, so a backup continues where a killed one stopped, and on any controller.
"""

import zlib
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import Any

START = 0
"""Stands for an empty image, before its first snapshot."""
DAY_S = 86400
CYCLE_S = 30 * DAY_S
"""Each changed image and each tar file is read in full once in this time, on a day of its own. That bounds the time of
a restore, how long deleted data remains, and the age of objects' tags, which no listing shows."""
INCREMENTS = 45
"""A chain with more of them is replaced before its day, which takes several backups a day."""

Diff = tuple[int, int]
"""The IDs of two snapshots of one image."""


def cycle_start(key: str, now: float) -> int:
    """The latest midnight at which a cycle of that key began. Keys are spread evenly over the days."""
    offset = zlib.crc32(key.encode()) % (CYCLE_S // DAY_S) * DAY_S
    return int(now - (now - offset) % CYCLE_S)


def chain(
    stored: "Collection[Diff]", kept: "Collection[int]", own: "Collection[int]", limit: int = INCREMENTS
) -> "list[Diff]":
    """The diffs that lead from START to the image's newest snapshot. `kept`: the snapshots that a restore recreates.
    `own`: those of the backup job. Both exist now; `stored` may also name deleted ones.

    Invariants:
    - Each diff begins where the previous one ends, and every kept snapshot ends one.
    - A diff that is not stored has existing snapshots at both ends.
    - At most `limit` diffs, besides the last, end at a snapshot that is not kept.
    - Within those, it starts reading at the newest possible snapshot.
    """
    target = max((*kept, *own))
    best: dict[int, list[Diff]] = {START: []}

    def increments(path: "Sequence[Diff]") -> int:
        return sum(end not in kept and end != target for _, end in path)

    for start, end in sorted(stored):
        if start in best and start < end <= target and not any(start < each < end for each in kept):
            path = [*best[start], (start, end)]
            if increments(path) <= limit and (end not in best or len(path) < len(best[end])):
                best[end] = path
    tip = max(best.keys() & {START, *kept, *own})
    stops = sorted({tip, target, *(each for each in kept if each > tip)})
    return best[tip] + list(zip(stops, stops[1:], strict=False))  # noqa: RUF007


def current(
    listing: "Mapping[str, Sequence[Any]]",
    index: "Mapping[str, Sequence[Any]]",
    tars: "Mapping[str, tuple[int, float]]",
    now: float,
) -> "dict[str, Sequence[Any]]":
    """The entries of a bucket's index that stay. `listing`: key -> (size, ETag, time). `index`: the same, followed by
    the tar file that has it. `tars`: name -> (bytes of objects, time), for those in the store.

    Invariants: an entry stays only if the object is unchanged, and its tar file exists, is younger than CYCLE_S, and
    is still at least half in use.
    """
    same = {key: each for key, each in index.items() if [*listing.get(key, ())] == [*each[:3]] and each[3] in tars}
    used = Counter[str]()
    for each in same.values():
        used[each[3]] += each[0]
    worth = {tar for tar in used if 2 * used[tar] >= tars[tar][0] and now - tars[tar][1] < CYCLE_S}
    return {key: each for key, each in same.items() if each[3] in worth}
