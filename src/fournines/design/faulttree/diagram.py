"""An immutable decision diagram as plain data."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fournines.design.faulttree.nodes import FALSE, TRUE, Nodes


@dataclass(frozen=True, slots=True)
class Diagram:
    """Node `i` tests `variable[i]` and has the children `high[i]` and `low[i]`, both < `i`. 0 and 1 are terminals."""

    names: Sequence[str]
    """Variable -> name of the basic event, or of the module's top gate."""
    modules: Sequence[int]
    """Variable -> root node of the module, which precedes every node that tests it; -1 for a basic event."""
    variable: Sequence[int]
    low: Sequence[int]
    high: Sequence[int]
    root: int

    @staticmethod
    def of(names: Sequence[str], modules: Sequence[int], nodes: Nodes, root: int) -> Diagram:
        """Copy the nodes that are reachable from `root`, renumbered."""
        used = bytearray(root + 1)
        used[root] = 1
        for node in range(root, 1, -1):
            if used[node]:
                used[nodes.low[node]] = used[nodes.high[node]] = 1
                module = modules[nodes.level[node]]
                if module >= 0:
                    used[module] = 1
        reachable = [node for node in range(2, root + 1) if used[node]]
        new = [FALSE, TRUE] + [FALSE] * (root - 1)
        for number, node in enumerate(reachable, start=2):
            new[node] = number
        return Diagram(
            names=names,
            # No remaining node tests a module whose root lies beyond `root`.
            modules=[new[each] if 0 <= each <= root else min(each, FALSE) for each in modules],
            variable=[-1, -1, *(nodes.level[node] for node in reachable)],
            low=[FALSE, TRUE, *(new[nodes.low[node]] for node in reachable)],
            high=[FALSE, TRUE, *(new[nodes.high[node]] for node in reachable)],
            root=new[root],
        )

    @property
    def size(self) -> int:
        """The number of non-terminal nodes."""
        return len(self.variable) - 2

    @property
    def rows(self) -> Iterator[tuple[int, int, int, int]]:
        """(variable, module root or -1, low, high) for each non-terminal node."""
        variables = self.variable[2:]
        return zip(variables, map(self.modules.__getitem__, variables), self.low[2:], self.high[2:], strict=True)
