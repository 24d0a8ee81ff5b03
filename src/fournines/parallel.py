"""A threaded `map`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

AT_ONCE = 128
"""Each host takes three file descriptors, and most shells allow 1024. Beyond that limit, hosts look unreachable."""
T = TypeVar("T")
R = TypeVar("R")


def parallel(do: Callable[[T], R], each: Iterable[T]) -> list[R]:
    """Call `do` on each item in a thread, at most `AT_ONCE` at a time, and return the results in order.

    All calls finish even if some fail; the first failed item's exception is then raised.
    """
    items = list(each)
    with ThreadPoolExecutor(max(1, min(len(items), AT_ONCE))) as pool:
        futures = [pool.submit(do, item) for item in items]
    return [one.result() for one in futures]
