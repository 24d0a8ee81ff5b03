"""Flattens a modular BDD into a single BDD over basic events."""

from __future__ import annotations

from collections.abc import Sequence

from fournines.design.faulttree.diagram import Diagram
from fournines.design.faulttree.nodes import FALSE, TRUE, Nodes

_OPEN, _CLOSE, _DONE = 0, 1, 2


def flatten(diagram: Diagram, order: Sequence[str], most: int) -> Diagram:
    """Replace each node that tests a module by the module's BDD, with its terminals redirected to the node's children.

    `order` lists all events, with a module's events adjacent and in the module's position. Raises TooManyNodesError
    beyond `most` nodes.
    """
    level = {name: number for number, name in enumerate(order)}
    nodes = Nodes()
    nodes.limit = most
    cache: dict[tuple[int, int, int], int] = {}
    todo = [(_OPEN, diagram.root, FALSE, TRUE)]
    done: list[int] = []
    while todo:
        step, node, false, true = todo.pop()
        if step == _OPEN:
            found = (false, true)[node] if node < 2 else cache.get((node, false, true))
            if found is not None:
                done.append(found)
                continue
            todo += (
                (_CLOSE, node, false, true),
                (_OPEN, diagram.low[node], false, true),
                (_OPEN, diagram.high[node], false, true),
            )
        elif step == _CLOSE:
            low = done.pop()
            high = done.pop()
            variable = diagram.variable[node]
            module = diagram.modules[variable]
            todo.append((_DONE, node, false, true))
            if module < 0:
                done.append(nodes.node(level[diagram.names[variable]], low, high))
            else:
                todo.append((_OPEN, module, low, high))
        else:
            cache[node, false, true] = done[-1]
    return Diagram.of(order, [-1] * len(order), nodes, done[0])
