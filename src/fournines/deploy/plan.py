"""The dry run of an apply."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, replace
from typing import Any

from fournines.deploy.gather import Change, CheckResult, HostState, steps_of
from fournines.deploy.impact import Impact, describe, impacts
from fournines.deploy.preflight import BmcChecks, preflight
from fournines.hosts import Fleet
from fournines.model.steps import Stage


@dataclass(frozen=True, slots=True)
class PendingStep:
    """A step that is not done yet."""

    service: str
    host: str
    name: str
    seen: str
    """Output of its check."""


@dataclass(frozen=True, slots=True)
class Plan:
    """The difference between a cloud and its hosts."""

    changes: tuple[Change, ...]
    steps: tuple[PendingStep, ...]
    health: Mapping[str, Mapping[str, CheckResult]]
    """Host -> service -> result of its health check."""
    warnings: tuple[str, ...] = ()
    """Problems that do not stop an apply."""
    impact: tuple[Impact, ...] = ()

    @property
    def empty(self) -> bool:
        """Nothing differs and every step is done."""
        return not self.changes and not self.steps

    @property
    def healthy(self) -> bool:
        return all(seen.ok for services in self.health.values() for seen in services.values())

    def __str__(self) -> str:
        """The changes in order, each above its diff. A change that several hosts share is shown once."""
        if self.empty:
            return "Nothing to do: all hosts are as declared.\n"
        lines: list[str] = []
        for hosts, change in _group_identical(self.changes):
            lines.append(f"{','.join(hosts)}  {change.service}: {change.action} {change.kind} {change.subject}")
            lines += [f"    {line}" for line in change.diff.splitlines()]
        lines += [f"{step.host}  {step.service}: step: {step.name}" for step in self.steps]
        lines += describe(self.impact)
        hosts = {change.host for change in self.changes} | {step.host for step in self.steps}
        counts = [_count(len(self.changes), "change"), _count(len(self.steps), "step")]
        lines.append(f"{' and '.join(counts)} on {_count(len(hosts), 'host')}.")
        return "\n".join(lines) + "\n"

    def as_json(self) -> dict[str, Any]:
        """JSON-ready: {empty, healthy, changes, steps, impact, health: {host: {service: ...}}, warnings}."""
        shown = ("host", "service", "kind", "subject", "action", "diff")
        return {
            "empty": self.empty,
            "healthy": self.healthy,
            "warnings": list(self.warnings),
            "changes": [{key: getattr(change, key) for key in shown} for change in self.changes],
            "steps": [asdict(each) for each in self.steps],
            "impact": [asdict(each) for each in self.impact],
            "health": {
                host: {
                    service: {"ok": seen.ok, "seen": seen.seen, "seconds": seen.seconds}
                    for service, seen in services.items()
                }
                for host, services in self.health.items()
            },
        }


def plan(stages: tuple[Stage, ...], fleet: Fleet, bmcs: BmcChecks | None = None) -> Plan:
    """Compare every host with the stages. Changes nothing.

    Raises HostError if a host is unreachable or fails preflight, or if a service would ignore an option.
    """
    states, warnings = preflight(stages, fleet, bmcs)
    return replace(plan_from(stages, states), warnings=warnings)


def plan_from(stages: tuple[Stage, ...], states: Mapping[str, HostState]) -> Plan:
    """The plan for these host states, with changes ordered by stage, then by host."""
    place = {stage.name: position for position, stage in enumerate(stages)}
    changes = sorted(
        (change for seen in states.values() for change in seen.changes),
        key=lambda change: place.get(change.service, -1),
    )
    done = {index: seen for one in states.values() for index, seen in one.done.items()}
    steps = tuple(
        PendingStep(stage, step.host, step.name, done[index].seen)
        for index, (stage, step) in enumerate(steps_of(stages))
        if not done[index].ok
    )
    health = {host: seen.health for host, seen in states.items()}
    return Plan(tuple(changes), steps, health, impact=impacts(stages, changes))


def _group_identical(changes: Iterable[Change]) -> list[tuple[list[str], Change]]:
    """Each distinct change, with the hosts that share it."""
    groups: dict[tuple[str, ...], tuple[list[str], Change]] = {}
    for change in changes:
        key = (change.service, change.kind, change.subject, change.action, change.diff)
        groups.setdefault(key, ([], change))[0].append(change.host)
    return list(groups.values())


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"
