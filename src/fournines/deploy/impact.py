"""What the restarts of an apply cost customers. Pure."""

from __future__ import annotations

import re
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
    actions: dict[tuple[str, str], dict[str, str]] = {}
    for change in changes:
        if change.is_unit_action:
            actions.setdefault((change.service, change.host), {})[change.subject] = change.action
    found: dict[tuple[str, tuple[str, ...], tuple[str, ...], tuple[str, ...]], list[str]] = {}
    for stage in stages:
        for part in stage.parts:
            if (own := actions.get((stage.name, part.host))) and (units := part.interrupted(own)):
                costs = part.disrupted_by(units)
                names = (step.name for each in costs for step in each.before)
                # Without the host, so that 200 compute hosts share one entry.
                first = tuple(dict.fromkeys(re.sub(rf" (of|on) {re.escape(part.host)}$", "", it) for it in names))
                effects = tuple(dict.fromkeys(each.impact for each in costs if each.impact))
                found.setdefault((stage.name, units, first, effects), []).append(part.host)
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
