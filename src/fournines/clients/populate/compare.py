"""Compares two inventories of the population. Pure."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Any

Inventory = dict[str, dict[str, Any]]
"""KIND/NAME, such as `volume/grown` -> field -> a JSON value, or `Unreadable`. `KIND/*` stands for a failed listing."""


@dataclass(frozen=True, slots=True)
class Unreadable:
    reason: str

    def __str__(self) -> str:
        return f"unreadable: {self.reason}"


@dataclass(frozen=True, slots=True)
class Difference:
    resource: str
    field: str
    expected: Any
    found: Any

    def __str__(self) -> str:
        return f"{self.resource}: {self.field}: expected {self.expected}, found {self.found}"


def compare(manifest: Inventory, found: Inventory, unix_time: float) -> list[Difference]:
    """Every missing, additional, changed or unreadable resource.

    Invariant: the result is empty only if nothing is unreadable and both are equal, except that a guest may have
    changed host, and that Nova confirms its resize from `auto_confirm_at` on.
    """
    differences: list[Difference] = []
    for key in sorted(manifest.keys() | found.keys()):
        before, now = manifest.get(key), found.get(key)
        if now is None:
            if f"{key.partition('/')[0]}/*" not in found:
                differences.append(Difference(key, "exists", expected=True, found=False))
        elif key.endswith("/*"):
            differences.append(Difference(key, "listing", "a response", str(now["listing"])))
        elif before is None:
            differences.append(Difference(key, "exists", expected=False, found=True))
        else:
            expired = unix_time >= (before.get("auto_confirm_at") or math.inf)
            for field in sorted((before.keys() | now.keys()) - {"host", "auto_confirm_at"}):
                old, new = before.get(field), now.get(field)
                if isinstance(new, Unreadable):
                    differences.append(Difference(key, field, old, str(new)))
                elif old != new and not (expired and (field, old, new) == ("status", "VERIFY_RESIZE", "ACTIVE")):
                    differences.append(Difference(key, field, old, new))
    return differences


def with_changes(manifest: Inventory, before: Inventory, after: Inventory) -> Inventory:
    """The manifest with what changed from `before` to `after`.

    Invariant: a field that is equal in both keeps its recorded value, so earlier damage is never accepted.
    """
    result = {key: dict(fields) for key, fields in manifest.items() if key in after or key not in before}
    for key, fields in after.items():
        if key not in before:
            result[key] = dict(fields)
        elif key in result:
            old = before[key]
            result[key] |= {name: fields.get(name) for name in old | fields if old.get(name) != fields.get(name)}
    return result
