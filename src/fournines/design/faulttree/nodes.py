"""The node store of reduced ordered binary decision diagrams (BDDs), with an iterative if-then-else operator.

R. Bryant, "Graph-based algorithms for Boolean function manipulation", IEEE Trans. Computers C-35 (1986); K. Brace,
R. Rudell, R. Bryant, "Efficient implementation of a BDD package", DAC 1990. Complement edges are not used: they would
halve a diagram, but compute a probability of 1e-12 as 1 - (1 - 1e-12).
"""

from __future__ import annotations

FALSE, TRUE = 0, 1
_TERMINAL_LEVEL = 1 << 60


class TooManyNodesError(Exception):
    """A diagram exceeded its node limit. Another variable order may fit."""


class Nodes:
    """Node `i` tests variable `level[i]`. Its children `high[i]` and `low[i]` are older and test later variables.
    Nodes are unique. 0 and 1 are the terminals.
    """

    def __init__(self) -> None:
        self.level = [_TERMINAL_LEVEL, _TERMINAL_LEVEL]
        self.low = [FALSE, TRUE]
        self.high = [FALSE, TRUE]
        self.limit: int | None = None
        """The number of nodes beyond which TooManyNodesError is raised."""
        self._unique: dict[tuple[int, int, int], int] = {}
        self._computed: dict[tuple[int, int, int], int] = {}

    def unique(self, level: int, low: int, high: int) -> int:
        key = (level, low, high)
        found = self._unique.get(key)
        if found is None:
            found = self._unique[key] = len(self.level)
            if found == self.limit:
                raise TooManyNodesError(f"more than {self.limit} nodes")
            self.level.append(level)
            self.low.append(low)
            self.high.append(high)
        return found

    def node(self, level: int, low: int, high: int) -> int:
        return low if low == high else self.unique(level, low, high)

    def clear_caches(self, count: int | None = None) -> None:
        """Clear the unique table and the computed table. With `count`, also drop all nodes from that index on."""
        self._computed.clear()
        self._unique.clear()
        if count is not None:
            del self.level[count:], self.low[count:], self.high[count:]

    def ite(self, f: int, g: int, h: int) -> int:
        """If `f` then `g` else `h`."""
        levels, lows, highs, computed = self.level, self.low, self.high, self._computed
        todo = [(f, g, h, -1)]  # level >= 0: both cofactors are done, so build their node
        done: list[int] = []
        while todo:
            f, g, h, level = todo.pop()
            if level >= 0:
                low = done.pop()
                high = done.pop()
                computed[f, g, h] = found = low if low == high else self.unique(level, low, high)
                done.append(found)
                continue
            if f < 2:
                done.append(g if f else h)
                continue
            if f == g:
                g = TRUE
            if f == h:
                h = FALSE
            if g == h:
                done.append(g)
                continue
            level_f, level_g, level_h = levels[f], levels[g], levels[h]
            if level_f < level_g and level_f < level_h and lows[f] < 2 and highs[f] < 2:
                done.append(self.unique(level_f, h, g) if highs[f] else self.unique(level_f, g, h))
                continue
            # Normalise the operand order of AND and OR, for more cache hits.
            if h == FALSE and 1 < g < f:
                f, g, level_f, level_g = g, f, level_g, level_f
            elif g == TRUE and 1 < h < f:
                f, h, level_f, level_h = h, f, level_h, level_f
            found = computed.get((f, g, h))
            if found is not None:
                done.append(found)
                continue
            level = min(level_f, level_g, level_h)
            low_f, high_f = (lows[f], highs[f]) if level_f == level else (f, f)
            low_g, high_g = (lows[g], highs[g]) if level_g == level else (g, g)
            low_h, high_h = (lows[h], highs[h]) if level_h == level else (h, h)
            todo += ((f, g, h, level), (low_f, low_g, low_h, -1), (high_f, high_g, high_h, -1))
        return done[0]
