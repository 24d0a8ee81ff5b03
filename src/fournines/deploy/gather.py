"""Gathers each host's state in one agent run: differences from the stages, step status and health."""

from __future__ import annotations

import hashlib
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from fournines.deploy.transport import call, get_host, run_parallel
from fournines.errors import HostError
from fournines.hosts import Fleet
from fournines.model.resources import Resource
from fournines.model.steps import Check, PreflightCheck, Stage, Step

LOOK_TIMEOUT = 180.0
"""Long enough for a blackout: all hosts start all daemons at once on slow cores, and the agent has lower priority."""
CHECKS_S = 30.0
"""Seconds for each of a host's checks, which run concurrently."""
_RAMP_S = 75.0
"""Seconds over which an overloaded host may spread their starts."""
AGENT = "host"
"""Owner of changes that belong to no service: a pending daemon-reload, a leftover policy-rc.d."""


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of a check; `seen` is its output."""

    ok: bool
    seen: str
    seconds: float


def one_line(text: str) -> str:
    """A check's output on one line; for a traceback, only its last line."""
    lines = text.strip().splitlines()
    return " ".join((lines[-1] if lines and lines[0].startswith("Traceback ") else text).split())


@dataclass(frozen=True, slots=True)
class Change:
    """One difference between a host and its desired state."""

    host: str
    service: str
    kind: str
    subject: str
    """A path, a sysctl, or the name of a unit, package or user."""
    action: str
    """create, update, remove; for units enable, disable, mask, unmask, start, restart, reload, stop."""
    diff: str
    """A unified diff or a note, with secrets masked; may be empty."""
    code: str = ""
    """The error code, if the action is `refuse`."""

    @property
    def is_unit_action(self) -> bool:
        """Whether it starts, stops, restarts or reloads a unit."""
        return self.kind == "unit" and self.action in ("start", "restart", "reload", "stop")


@dataclass(frozen=True, slots=True)
class FreeSpace:
    """Free space on a file system that nines writes to."""

    path: str
    """The mount point."""
    bytes: int
    inodes: int | None
    """None if the file system has no inode limit."""
    services: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class HostState:
    """The gathered state of one host."""

    changes: tuple[Change, ...]
    health: Mapping[str, CheckResult]
    """By stage; only stages that have a health check on this host."""
    done: Mapping[int, CheckResult]
    """By position in `steps_of(stages)`; only steps of this host."""
    seconds: float
    preflight_checks: tuple[tuple[str, PreflightCheck, str], ...] = ()
    """(stage, obstacle, output) for each obstacle that was found."""
    clock_off: float = 0.0
    """Minimum offset of its clock from this machine's, in seconds: positive if ahead, 0 if they may agree."""
    free_space: tuple[FreeSpace, ...] = ()
    versions: Mapping[str, str] = field(default_factory=dict[str, str])
    """Installed versions of the desired packages."""
    deployed: bool = False
    """Whether nines has ever started a unit there."""


@dataclass(frozen=True, slots=True)
class DesiredState:
    """All resources of one host, in stage order, without duplicates."""

    host: str
    resources: tuple[Resource, ...]
    owners: tuple[str, ...]
    """Stage of each resource."""

    def data(self) -> list[dict[str, Any]]:
        """The resources as the agent takes them, each with its service."""
        return [
            {**resource.as_data(), "service": owner}
            for resource, owner in zip(self.resources, self.owners, strict=True)
        ]

    def digests(self) -> list[dict[str, Any]]:
        """`data`, with a file's `sha256` in place of its content. Some files list all hosts, so sending them to each
        would grow with the square of the cloud."""
        found = self.data()
        for each in found:
            if each["kind"] == "file" and not each["once"]:
                each["sha256"] = hashlib.sha256(each.pop("content").encode()).hexdigest()
        return found

    def changes(self, found: Iterable[Mapping[str, Any]]) -> tuple[Change, ...]:
        """Convert the agent's changes, adding the service that owns each."""
        return tuple(
            Change(
                host=self.host,
                service=AGENT if change["index"] is None else self.owners[int(change["index"])],
                kind=str(change["kind"]),
                subject=str(change["subject"]),
                action=str(change["action"]),
                diff=str(change["diff"]),
                code=str(change.get("code", "")),
            )
            for change in found
        )


def desired_state(stages: Iterable[Stage]) -> dict[str, DesiredState]:
    """Desired state by host. A resource that two stages declare identically belongs to the first."""
    found: dict[str, dict[Resource, str]] = {}
    for stage in stages:
        for part in stage.parts:
            on_host = found.setdefault(part.host, {})
            for resource in part.resources:
                on_host.setdefault(resource, stage.name)
        for step in stage.steps:
            found.setdefault(step.host, {})
    return {host: DesiredState(host, tuple(owned), tuple(owned.values())) for host, owned in found.items()}


def steps_of(stages: Iterable[Stage]) -> tuple[tuple[str, Step], ...]:
    """Every step with its stage's name, in order."""
    return tuple((stage.name, step) for stage in stages for step in stage.steps)


def gather(stages: tuple[Stage, ...], fleet: Fleet) -> dict[str, HostState]:
    """Gather from all hosts concurrently, with one agent run each; two if a file differs. Raises HostError."""
    wanted, asked = desired_state(stages), _questions(stages)
    return run_parallel({name: lambda w=one: _gather_host(w, asked[w.host], fleet) for name, one in wanted.items()})


def gather_reachable(stages: tuple[Stage, ...], fleet: Fleet) -> tuple[dict[str, HostState], list[HostError]]:
    """The state of the hosts that respond, and the errors of the others."""
    asked = _questions(stages)

    def attempt(wanted: DesiredState) -> HostState | HostError:
        try:
            return _gather_host(wanted, asked[wanted.host], fleet)
        except HostError as error:
            return error

    found = run_parallel({name: lambda w=one: attempt(w) for name, one in desired_state(stages).items()})
    states = {name: each for name, each in found.items() if isinstance(each, HostState)}
    return states, [each for each in found.values() if isinstance(each, HostError)]


@dataclass(frozen=True, slots=True)
class _Questions:
    """What to evaluate on one host."""

    checks: dict[str, Check] = field(default_factory=dict[str, Check])
    preflight_checks: list[tuple[str, PreflightCheck]] = field(default_factory=list[tuple[str, PreflightCheck]])


def _questions(stages: tuple[Stage, ...]) -> Mapping[str, _Questions]:
    found: defaultdict[str, _Questions] = defaultdict(_Questions)
    for stage in stages:
        for part in stage.parts:
            if health := part.health_check:
                found[part.host].checks[f"health {stage.name}"] = health
        for obstacle in stage.preflight_checks:
            found[obstacle.host].preflight_checks.append((stage.name, obstacle))
    for index, (_, step) in enumerate(steps_of(stages)):
        found[step.host].checks[f"step {index}"] = step.done
    return found


def first_requests(stages: tuple[Stage, ...]) -> Iterator[dict[str, Any]]:
    """What `gather` sends to each host. A host without a changed file gets nothing else."""
    asked = _questions(stages)
    return (_request(wanted.digests(), asked[host]) for host, wanted in desired_state(stages).items())


def _request(resources: list[dict[str, Any]], asked: _Questions) -> dict[str, Any]:
    obstacles = {f"obstacle {index}": each.found for index, (_, each) in enumerate(asked.preflight_checks)}
    checks = {name: check.as_data() for name, check in (asked.checks | obstacles).items()}
    return {"op": "look", "resources": resources, "checks": checks, "limit": CHECKS_S, "ramp": _RAMP_S}


def _gather_host(wanted: DesiredState, asked: _Questions, fleet: Fleet) -> HostState:
    host, obstacles, sent = get_host(fleet, wanted.host), asked.preflight_checks, time.time()
    response = call(host, _request(wanted.digests(), asked), timeout=LOOK_TIMEOUT)
    if response.get("needs_content"):
        sent = time.time()
        response = call(host, _request(wanted.data(), asked), timeout=LOOK_TIMEOUT)
    received = time.time()
    seen = {name: CheckResult(**value) for name, value in response["checks"].items()}
    return HostState(
        changes=wanted.changes(response["changes"]),
        health={name.removeprefix("health "): value for name, value in seen.items() if name.startswith("health ")},
        done={int(name.removeprefix("step ")): value for name, value in seen.items() if name.startswith("step ")},
        seconds=float(response["seconds"]),
        preflight_checks=tuple(
            (name, each, found.seen)
            for index, (name, each) in enumerate(obstacles)
            if (found := seen[f"obstacle {index}"]).ok
        ),
        clock_off=clock_off(sent, received, *response["clock"]),
        free_space=tuple(
            FreeSpace(one["path"], one["bytes"], one["inodes"], tuple(one["services"])) for one in response["room"]
        ),
        versions=response["versions"],
        deployed=response["deployed"],
    )


def clock_off(sent: float, received: float, began: float, ended: float) -> float:
    """A lower bound of the clock offset, from the local `sent` and `received` and the host's `began` and `ended`.

    The agent began after the request was sent and ended before the response arrived, so latency can only shrink it.
    """
    if began < sent:
        return began - sent
    return max(0.0, ended - received)
