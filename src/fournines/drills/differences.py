"""Compares replicas that are being written to. Pure.

Each replica is read as cells, each with a row count and a checksum. Replicas are never read at the same instant, so a
recent write can appear as a difference. A reading starts only after the previous one has finished on every replica,
and a replica returns everything that was committed before the query. Therefore:

    a cell that matched on two replicas once is equal: it held the same rows
    a difference that is identical in three consecutive readings is real

Two readings are not enough: a row's insert may be in flight to one replica at the first reading, and its delete in
flight to the other at the second. By the third, both have arrived. This assumes that a changed row never returns to
earlier contents, which holds for rows with an update timestamp.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

Cell = tuple[str, str]
"""(table, bucket)"""
Checksums = Mapping[Cell, tuple[int, int]]
"""Cell -> (row count, XOR of the row hashes). An empty cell may be missing."""
Pair = tuple[str, Cell]
"""(replica that is compared with the first one, cell)"""

PROOF = 3
"""Consecutive identical readings that confirm a difference."""

_NOTHING = (0, 0)


@dataclass(frozen=True, slots=True)
class Difference:
    """How a cell on one replica differs from the same cell on the first."""

    rows: int
    """Extra rows; negative for missing ones."""
    contents: int


@dataclass(frozen=True, slots=True)
class Comparison:
    """The state after some readings of the same cells."""

    open: Mapping[Pair, Difference]
    """The latest difference of each cell that has not matched yet."""
    times: Mapping[Pair, int]
    """For each of those, the number of consecutive readings with that difference."""

    @property
    def proven(self) -> dict[Pair, Difference]:
        """The confirmed differences."""
        return {pair: each for pair, each in self.open.items() if self.times[pair] >= PROOF}


def differences(replicas: Mapping[str, Checksums]) -> dict[Pair, Difference]:
    """The differences of each replica from the first, in one reading."""
    first, *others = replicas
    found: dict[Pair, Difference] = {}
    for name in others:
        for cell in {*replicas[first], *replicas[name]}:
            here, there = replicas[name].get(cell, _NOTHING), replicas[first].get(cell, _NOTHING)
            if here != there:
                found[name, cell] = Difference(here[0] - there[0], here[1] ^ there[1])
    return found


def compare(replicas: Mapping[str, Checksums], before: Comparison | None = None) -> Comparison:
    """Add one reading. Every reading must have the same replicas in the same order."""
    now = differences(replicas)
    if before is None:
        return Comparison(now, dict.fromkeys(now, 1))
    still = {pair: now[pair] for pair in before.open if pair in now}
    times = {pair: before.times[pair] + 1 if before.open[pair] == each else 1 for pair, each in still.items()}
    return Comparison(still, times)
