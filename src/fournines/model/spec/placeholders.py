"""Values that `nines init --from-kolla` leaves for the operator."""

from __future__ import annotations

from collections.abc import Iterator

from fournines.model.spec.document import Mapping, Node, Sequence
from fournines.model.spec.problems import Problem

FILL_IN = "FILL-IN"


def unfilled(node: Node, where: str = "") -> Iterator[Problem]:
    """One problem for each placeholder. The models would accept some of them as names."""
    if isinstance(node, Mapping):
        for key, entry in node.entries.items():
            yield from unfilled(entry.value, f"{where}.{key}" if where else key)
    elif isinstance(node, Sequence):
        for item in node.items:
            yield from unfilled(item, where)
    elif node.text == FILL_IN:
        yield Problem(node.mark, f"{where}: replace {FILL_IN} with your value", code="FILE-BAD-VALUE")
