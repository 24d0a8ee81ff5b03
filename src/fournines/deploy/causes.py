"""Finds the cause of a timeout, which is often on another host than the one that waited."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.deploy.transport import together
from fournines.errors import HostError
from fournines.model.steps import Stage

Ask = Callable[[str, dict[str, Any]], Mapping[str, Any]]
"""Sends a request to the agent on the host of that name."""


@dataclass(frozen=True, slots=True)
class Cause:
    """A failing unit, or a host that does not answer."""

    host: str
    stage: str
    """Empty when the host does not answer."""
    problem: str
    remedy: str
    looping: bool = False
    journal: tuple[str, ...] = ()

    @property
    def text(self) -> str:
        where = f"{self.stage}: " if self.stage else ""
        return where + self.problem + "".join(f"\n  {line}" for line in self.journal)


def find(stages: Sequence[Stage], ask: Ask, only: str | None = None) -> list[Cause]:
    """Failing units of these stages, in their order, on all their hosts or `only` on one. One agent run a host."""
    owners: dict[str, dict[tuple[str, ...], str]] = {}
    for stage in stages:
        for part in stage.parts:
            for unit in part.watched if only in (None, part.host) else ():
                owners.setdefault(part.host, {}).setdefault(unit, stage.name)

    def on(host: str) -> list[Cause]:
        try:
            answer = ask(host, {"op": "diagnose", "watched": list(owners[host])})
        except HostError as error:
            return [Cause(host, "", error.message.removeprefix(f"{host}: "), error.remedy)]
        stage_of = {unit[0]: stage for unit, stage in owners[host].items()}
        # systemd answers with a unit's main name where we know it by an alias.
        return [_cause(host, stage_of.get(unit["name"], stages[-1].name), unit) for unit in answer["units"]]

    found = together({host: lambda name=host: on(name) for host in owners})
    order = {stage.name: position for position, stage in enumerate(stages)}
    return sorted((cause for causes in found.values() for cause in causes), key=lambda it: order.get(it.stage, -1))


def _cause(host: str, stage: str, unit: Mapping[str, Any]) -> Cause:
    remedy = f"fix what {unit['name']} reports on {host} (nines logs {host} {stage}), then run it again"
    return Cause(host, stage, unit["problem"], remedy, unit["looping"], tuple(unit["journal"]))


def explained(causes: Sequence[Cause], timeout: str) -> tuple[str, str]:
    """Text and remedy of a timeout with these causes; the text is to follow the name of the first one's host."""
    first, *others = causes
    lines = [first.text, *(f"{each.host}: {each.text}" for each in others[:2])]
    if more := others[2:]:
        lines.append(f"also failing: {', '.join(dict.fromkeys(f'{it.stage} on {it.host}' for it in more))}")
    return "\n".join([*lines, f"noticed on {timeout}"]), "; ".join(dict.fromkeys(it.remedy for it in causes[:3]))


def needed_by(stage: Stage, stages: Iterable[Stage]) -> tuple[Stage, ...]:
    """All stages that it comes after, directly or not; each after those that it needs."""
    by_name = {each.name: each for each in stages}
    found: dict[str, Stage] = {}

    def visit(one: Stage) -> None:
        for name in one.after:
            if name not in found:
                visit(by_name[name])
                found[name] = by_name[name]

    visit(stage)
    return tuple(found.values())
