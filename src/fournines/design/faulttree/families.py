"""Families of sets as zero-suppressed BDDs (ZBDDs). A node holds the sets of `low`, plus the sets of `high` extended by
the node's variable. Terminal 0 is the empty family; terminal 1 holds only the empty set.

S. Minato, "Zero-suppressed BDDs for set manipulation in combinatorial problems", DAC 1993; A. Rauzy, "New algorithms
for fault trees analysis", Reliability Engineering and System Safety 40 (1993).
"""

from __future__ import annotations

import math

from fournines.design.faulttree.nodes import Nodes

NONE, EMPTY = 0, 1
_OPEN, _CLOSE, _THEN = 0, 1, 2


class Families:
    def __init__(self) -> None:
        self.nodes = Nodes()
        # Node -> size of its smallest and of its largest set.
        self._min_size: list[float] = [math.inf, 0]
        self._max_size: list[float] = [-math.inf, 0]
        self._cache: dict[tuple[int, int], int] = {}

    def family(self, level: int, low: int, high: int) -> int:
        if high == NONE:
            return low
        found = self.nodes.unique(level, low, high)
        if found == len(self._min_size):
            self._min_size.append(min(self._min_size[low], self._min_size[high] + 1))
            self._max_size.append(max(self._max_size[low], self._max_size[high] + 1))
        return found

    def without(self, u: int, v: int) -> int:
        """The sets of `u` that contain no set of `v`. Both families must be minimal: no set contains another."""
        levels, lows, highs, cache = self.nodes.level, self.nodes.low, self.nodes.high, self._cache
        todo = [(_OPEN, u, v)]
        done: list[int] = []
        while todo:
            step, u, v = todo.pop()
            if step == _CLOSE:
                low = done.pop()
                cache[u, v] = found = self.family(levels[u], low, done.pop())
                done.append(found)
                continue
            if step == _THEN:
                u = done.pop()
            if u == NONE:
                done.append(NONE)
                continue
            while levels[v] < levels[u]:  # no set of u contains that variable
                v = lows[v]
            if (
                self._min_size[v] > self._max_size[u]
            ):  # nothing is subsumed; without this shortcut k-of-n takes n * k^2 steps
                done.append(u)
            elif v == EMPTY or u == v:
                done.append(NONE)
            elif u == EMPTY:
                done.append(EMPTY)
            elif (u, v) in cache:
                done.append(cache[u, v])
            elif levels[u] < levels[v]:
                todo += ((_CLOSE, u, v), (_OPEN, lows[u], v), (_OPEN, highs[u], v))
            else:
                low = lows[v]
                todo += ((_CLOSE, u, v), (_OPEN, lows[u], low), (_THEN, NONE, low), (_OPEN, highs[u], highs[v]))
        return done[0]
