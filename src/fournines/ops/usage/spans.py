"""Arithmetic on half-open spans of time, in seconds since the epoch. Pure."""

from __future__ import annotations

import heapq
from collections.abc import Iterable
from itertools import pairwise

Span = tuple[int, int]
Level = tuple[int, int, float]
"""A value that holds for a span."""


def union(spans: Iterable[Span | Level]) -> list[Span]:
    """The same time as sorted spans that neither overlap nor touch."""
    merged: list[Span] = []
    for start, end in sorted(each[:2] for each in spans):
        if merged and start <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end, merged[-1][1])
        elif start < end:
            merged.append((start, end))
    return merged


def without(spans: Iterable[Span | Level], removed: Iterable[Span]) -> list[Span]:
    holes = union(removed)
    left: list[Span] = []
    for start, end in union(spans):
        at = start
        for first, last in holes:
            if first < end and last > at:
                left.append((at, first))
                at = last
        left.append((at, end))
    return union(left)


def integral(levels: Iterable[Level]) -> float:
    """Value times seconds of one resource, from any number of witnesses.

    Invariant: each second that any level covers counts exactly once, with the largest value reported for it.
    """
    waiting = sorted(set(levels), reverse=True)
    holding: list[tuple[float, int]] = []
    total = 0.0
    for start, end in pairwise(sorted({edge for level in waiting for edge in level[:2]})):
        while waiting and waiting[-1][0] <= start:
            _, until, value = waiting.pop()
            heapq.heappush(holding, (-value, until))
        while holding and holding[0][1] <= start:
            heapq.heappop(holding)
        if holding:
            total -= holding[0][0] * (end - start)
    return total
