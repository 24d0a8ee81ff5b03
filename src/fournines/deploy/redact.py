"""Masks secrets in the agent's responses, in every field that holds a program's output."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection
from typing import Any, cast

from fournines.state.masking import Masker, masker

_OUTPUT = frozenset({"seen", "stdout", "stderr", "said", "journal", "diff", "error", "text"})
"""The other fields hold codes, or paths, units and actions that are sent back to hosts."""


def redacted(response: dict[str, Any], parsed: Collection[str] = ()) -> dict[str, Any]:
    """`parsed`: names of checks whose output is JSON that nines acts on."""
    secrets = masker()

    def walk(value: Any, key: str) -> Any:
        if key in _OUTPUT:
            return _strings(value, secrets.mask)
        if isinstance(value, list):
            return [walk(each, "") for each in cast(list[Any], value)]
        if not isinstance(value, dict):
            return value
        fields = cast(dict[str, Any], value)
        if key in parsed and "seen" in fields:
            return {**fields, "seen": _facts(fields["seen"], secrets)}
        return {name: walk(each, name) for name, each in fields.items()}

    return walk(response, "")


def _facts(text: str, secrets: Masker) -> str:
    """Mask short secrets only in values with a space: a BMC password such as `admin` must not alter a name or state."""
    try:
        facts = json.loads(text)
    except ValueError:
        return secrets.mask(text)
    masked = _strings(facts, lambda value: secrets.mask(value, short=" " in value))
    return text if masked == facts else json.dumps(masked)


def _strings(value: Any, change: Callable[[str], str]) -> Any:
    if isinstance(value, str):
        return change(value)
    if isinstance(value, list):
        return [_strings(each, change) for each in cast(list[Any], value)]
    if isinstance(value, dict):
        return {key: _strings(each, change) for key, each in cast(dict[str, Any], value).items()}
    return value
