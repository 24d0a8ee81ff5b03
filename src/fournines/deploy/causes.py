"""Finds the root cause of a timeout, which is often on another host than the one that timed out."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fournines.deploy.transport import run_parallel
from fournines.errors import HostError
from fournines.model.steps import Stage

AgentCall = Callable[[str, dict[str, Any]], Mapping[str, Any]]
"""Sends a request to the agent on the named host."""


@dataclass(frozen=True, slots=True)
class Cause:
    """A failing unit, or an unreachable host."""

    host: str
    stage: str
    """Empty if the host is unreachable."""
    problem: str
    remedy: str
    code: str
    looping: bool = False
    journal: tuple[str, ...] = ()

    @property
    def text(self) -> str:
        where = f"{self.stage}: " if self.stage else ""
        return where + self.problem + "".join(f"\n  {line}" for line in self.journal)


def find(stages: Sequence[Stage], call: AgentCall, only: str | None = None) -> list[Cause]:
    """Failing units of these stages, in stage order, on all their hosts or `only` on one. One agent run per host."""
    owners: dict[str, dict[tuple[str, ...], str]] = {}
    for stage in stages:
        for part in stage.parts:
            for unit in part.watched if only in (None, part.host) else ():
                owners.setdefault(part.host, {}).setdefault(unit, stage.name)

    def on(host: str) -> list[Cause]:
        try:
            response = call(host, {"op": "diagnose", "watched": list(owners[host])})
        except HostError as error:
            return [Cause(host, "", error.message.removeprefix(f"{host}: "), error.remedy, error.code)]
        stage_of = {unit[0]: stage for unit, stage in owners[host].items()}
        # systemd reports a unit's primary name, which `stage_of` lacks if it was declared by an alias.
        return [_cause(host, stage_of.get(unit["name"], stages[-1].name), unit) for unit in response["units"]]

    found = run_parallel({host: lambda name=host: on(name) for host in owners})
    order = {stage.name: position for position, stage in enumerate(stages)}
    return sorted((cause for causes in found.values() for cause in causes), key=lambda it: order.get(it.stage, -1))


def _cause(host: str, stage: str, unit: Mapping[str, Any]) -> Cause:
    remedy = f"fix what {unit['name']} reports on {host} (nines logs {host} {stage}), then run nines again"
    code = "UNIT-RESTART-LOOP" if unit["looping"] else "UNIT-FAILED"
    return Cause(host, stage, unit["problem"], remedy, code, unit["looping"], tuple(unit["journal"]))


def explain(causes: Sequence[Cause], timeout: str) -> tuple[str, str]:
    """Message and remedy for a timeout with these causes. The caller prefixes the first cause's host."""
    first, *others = causes
    lines = [first.text, *(f"{each.host}: {each.text}" for each in others[:2])]
    if more := others[2:]:
        lines.append(f"also failing: {', '.join(dict.fromkeys(f'{it.stage} on {it.host}' for it in more))}")
    return "\n".join([*lines, f"noticed on {timeout}"]), "; ".join(dict.fromkeys(it.remedy for it in causes[:3]))


def needed_by(stage: Stage, stages: Iterable[Stage]) -> tuple[Stage, ...]:
    """The stage's direct and indirect dependencies, in dependency order."""
    by_name = {each.name: each for each in stages}
    found: dict[str, Stage] = {}

    def visit(one: Stage) -> None:
        for name in one.after:
            if name not in found:
                visit(by_name[name])
                found[name] = by_name[name]

    visit(stage)
    return tuple(found.values())
