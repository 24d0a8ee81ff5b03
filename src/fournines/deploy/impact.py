"""What the restarts of an apply cost customers. Pure."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from fournines.deploy.gather import Change
from fournines.model.names import some
from fournines.model.steps import Stage

_WIDTH = 80


@dataclass(frozen=True, slots=True)
class Impact:
    """Members of one service that restart the same units at the same cost."""

    service: str
    units: tuple[str, ...]
    first: tuple[str, ...]
    """The names of the handover steps."""
    effects: tuple[str, ...]
    """What customers notice; empty if nothing."""
    hosts: tuple[str, ...]


def impacts(stages: Sequence[Stage], changes: Iterable[Change]) -> tuple[Impact, ...]:
    """In rolling order."""
    restarts: dict[tuple[str, str], list[str]] = {}
    for change in changes:
        if (change.kind, change.action) == ("unit", "restart"):
            restarts.setdefault((change.service, change.host), []).append(change.subject)
    found: dict[tuple[str, tuple[str, ...], tuple[str, ...], tuple[str, ...]], list[str]] = {}
    for stage in stages:
        for part in stage.parts:
            if units := restarts.get((stage.name, part.host)):
                costs = part.disrupted_by(units)
                first = tuple(dict.fromkeys(step.name for each in costs for step in each.before))
                effects = tuple(dict.fromkeys(each.impact for each in costs if each.impact))
                found.setdefault((stage.name, tuple(units), first, effects), []).append(part.host)
    return tuple(Impact(*key, tuple(hosts)) for key, hosts in found.items())


def describe(found: Sequence[Impact]) -> list[str]:
    """The lines of `nines plan`."""

    def wrap(text: str, indent: str) -> list[str]:
        return textwrap.wrap(text, _WIDTH, initial_indent=indent, subsequent_indent=" " * 6, break_on_hyphens=False)

    lines = ["Restarts:" if found else "No daemon restarts."]
    for each in found:
        lines += wrap(f"{', '.join(it.removesuffix('.service') for it in each.units)} on {some(each.hosts)}", "  ")
        lines += wrap(f"first: {'; '.join(each.first)}", "    ") if each.first else ()
        lines += wrap(f"impact: {'; '.join(each.effects) or 'none'}", "    ")
    return lines
