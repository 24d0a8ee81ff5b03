"""Maps fournines names to portable identifiers, and preserves in attributes what other tools would reject.

The standard recommends identifiers of letters, digits and `_`, joined by single `-`; SCRAM requires them. The original
name, a gate's original formula and the top gate are stored in MEF attributes, which other tools ignore.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable

from fournines.design.faulttree.openpsa.nodes import Node

NAME = "fournines-name"
"""On a gate or event: its original name, as a JSON string without the quotes."""
FORMULA = "fournines-formula"
"""On a gate: its kind, least and most; or `event` if the gate only wraps a top event that is a basic event."""
TOP = "fournines-top"
"""On a fault tree: the identifier of the top gate."""

_IDENTIFIER = re.compile("[A-Za-z_][A-Za-z0-9_]*(-[A-Za-z0-9_]+)*")


class NameAllocator:
    """Hands out unique names."""

    def __init__(self, taken: Iterable[str]) -> None:
        self._taken = set(taken)
        self._last: dict[str, int] = {}

    def take(self, base: str) -> str:
        """Reserve and return the first unused name among `base`, base-2, base-3, ..."""
        name, number = base, self._last.get(base, 1)
        while name in self._taken:
            number += 1
            name = f"{base}-{number}"
        self._last[base] = number
        self._taken.add(name)
        return name


def identifiers(names: Iterable[str]) -> dict[str, str]:
    """Name -> unique portable identifier. Valid names are unchanged; others stay as close as possible."""
    wanted = list(dict.fromkeys(names))
    found = {name: name for name in wanted if _IDENTIFIER.fullmatch(name)}
    allocator = NameAllocator(found)
    for name in wanted:
        if name not in found:
            base = "-".join(re.findall("[A-Za-z0-9_]+", name)) or "_"
            found[name] = allocator.take(base if _IDENTIFIER.fullmatch(base) else f"_{base}")
    return found


def encode(name: str) -> str:
    """Encode any text as non-empty printable ASCII without leading or trailing spaces, which tools may trim."""
    text = json.dumps(name)[1:-1].replace("\x7f", "\\u007f")
    if text.strip(" ") != text:
        text = text.replace(" ", "\\u0020")
    return text or '""'


def decode(text: str) -> str | None:
    """The inverse of `encode`; None for text that `encode` cannot produce."""
    try:
        name: object = json.loads(text if text == '""' else f'"{text}"')
    except ValueError:
        return None
    return name if isinstance(name, str) and encode(name) == text else None


def attribute_value(node: Node, attribute: str) -> str | None:
    """The value of a definition's MEF attribute (an <attribute> element, not an XML attribute)."""
    for child in node.children:
        if child.tag == "attributes":
            for entry in child.children:
                if entry.attributes.get("name") == attribute:
                    return entry.attributes.get("value")
    return None
