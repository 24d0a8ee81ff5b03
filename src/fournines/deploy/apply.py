"""Converges the hosts to the declared stages.

    look     all hosts at once; ends here if nothing differs, all steps are done and everything is healthy
    write    all hosts at once: packages, files, masks ...; nothing is started or stopped
    stages   in dependency order, independent ones concurrently (see `rollout.py`)
    recheck  all hosts at once: no daemon has entered a restart loop since it passed its health check

An apply is idempotent, and can be killed at any point and repeated: each host records which of its units are stale.
"""

from __future__ import annotations

import graphlib
import time
from collections.abc import Callable, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field, replace
from pathlib import Path

from fournines.deploy import causes
from fournines.deploy.driver import StageDriver, drivers, on_each
from fournines.deploy.gather import (
    AGENT,
    LOOK_TIMEOUT,
    Change,
    DesiredState,
    HostState,
    desired_state,
    gather,
    steps_of,
)
from fournines.deploy.journal import journaled
from fournines.deploy.plan import Plan, plan_from
from fournines.deploy.preflight import BmcChecks, mixed_versions, preflight, raise_if_any
from fournines.deploy.rolling.runner import Runner
from fournines.deploy.rollout import Done, Rollout
from fournines.deploy.transport import call, combine_errors, get_host, run_parallel
from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.hosts import Fleet
from fournines.model.steps import Stage

WRITE_TIMEOUT = 3600.0
"""Seconds for one host. Only packages take long, and each apt or dpkg call has its own timeout."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """What an apply did."""

    changes: tuple[Change, ...]
    """Changes written, without starts and stops."""
    moved: tuple[tuple[str, str, str], ...]
    """(host, unit, action): start, restart, reload, stop."""
    steps: tuple[tuple[str, str], ...]
    """(host, step) for each step that ran."""
    seconds: float

    @property
    def changed(self) -> bool:
        return bool(self.changes or self.moved or self.steps)


@dataclass(slots=True)
class _Written:
    changes: tuple[Change, ...] = ()
    left: tuple[Change, ...] = field(default_factory=tuple[Change, ...])
    versions: Mapping[str, str] = field(default_factory=dict[str, str])


def apply(
    stages: tuple[Stage, ...],
    fleet: Fleet,
    observer: Observer,
    journal: Path,
    bmcs: BmcChecks | None = None,
    checked: Callable[[], None] = lambda: None,
    runner: Runner | None = None,
) -> Outcome:
    """Converge every host. The caller holds the cloud's lock. `checked` is called after preflight, before any change.

    `runner` makes the restarts; by default one without a guard or a stored checkpoint.

    Raises HostError (unreachable host, failed program), WaitError (timeout) or NinesError (invalid stage order).
    After a failure, running stages finish and no new stage starts.
    """
    began = time.monotonic()
    with journaled(observer, journal) as emit:
        emit(Event("start", "apply"))
        runner = replace(runner, observer=emit) if runner else Runner("apply", emit)
        try:
            outcome = _apply(stages, fleet, bmcs, runner, began, checked)
        except NinesError as error:
            emit(Event("fail", "apply", error.message, seconds=time.monotonic() - began))
            raise
        text = "done" if outcome.changed else "nothing to do"
        emit(Event("done", "apply", text, seconds=outcome.seconds))
        return outcome


def _apply(
    stages: tuple[Stage, ...],
    fleet: Fleet,
    bmcs: BmcChecks | None,
    runner: Runner,
    began: float,
    checked: Callable[[], None],
) -> Outcome:
    order, emit = _order(stages), runner.observer
    members = drivers(stages, fleet, emit)
    states, warnings = preflight(stages, fleet, bmcs)
    checked()
    for warning in warnings:
        emit(Event("note", "look", f"warning: {warning}"))
    plan = plan_from(stages, states)
    emit(Event("done", "look", _summary(plan), seconds=time.monotonic() - began))
    if plan.empty and plan.healthy:
        runner.undo_handovers(members)
        return Outcome((), (), (), time.monotonic() - began)
    written = _write(desired_state(stages), states, fleet, emit)
    # Packages installed just now may be of another version than on the other hosts.
    raise_if_any(mixed_versions(stages, {host: one.versions for host, one in written.items()}))
    left = [change for one in written.values() for change in one.left]
    done = _run_stages(members, order, left, states, fleet, runner)
    runner.undo_handovers(members)
    _recheck(members, fleet)
    return Outcome(
        changes=tuple(change for one in written.values() for change in one.changes),
        moved=tuple(move for one in done for move in one.moved),
        steps=tuple(step for one in done for step in one.steps),
        seconds=time.monotonic() - began,
    )


def _summary(plan: Plan) -> str:
    unhealthy = sum(not one.ok for services in plan.health.values() for one in services.values())
    return f"{len(plan.changes)} differences, {len(plan.steps)} pending steps, {unhealthy} unhealthy"


def _order(stages: tuple[Stage, ...]) -> graphlib.TopologicalSorter[str]:
    names = {stage.name for stage in stages}
    for stage in stages:
        for name in stage.after:
            if name not in names:
                raise NinesError(f"{stage.name} depends on {name}, which is not deployed", code="STAGE-ORDER-INVALID")
    order = graphlib.TopologicalSorter({stage.name: stage.after for stage in stages})
    try:
        order.prepare()
    except graphlib.CycleError as error:
        cycle = " -> ".join(error.args[1])
        raise NinesError(f"dependency cycle between stages: {cycle}", code="STAGE-ORDER-INVALID") from None
    return order


def _write(
    wanted: Mapping[str, DesiredState], states: Mapping[str, HostState], fleet: Fleet, emit: Observer
) -> dict[str, _Written]:
    def on(name: str) -> _Written:
        changes = states[name].changes
        if all(change.is_unit_action for change in changes):
            return _Written(left=changes, versions=states[name].versions)
        began = time.monotonic()
        emit(Event("start", "write", host=name))

        def progress(text: str, seconds: float) -> None:
            emit(Event("wait", "write", text, name, seconds))

        request = {"op": "write", "resources": wanted[name].data()}
        response = call(get_host(fleet, name), request, timeout=WRITE_TIMEOUT, progress=progress)
        did = wanted[name].changes(response["did"])
        for change in did:
            emit(Event("change", _stage_of(change), f"{change.action} {change.kind} {change.subject}", name))
        emit(Event("done", "write", f"{len(did)} changes", name, time.monotonic() - began))
        return _Written(did, wanted[name].changes(response["left"]), response["versions"])

    return run_parallel({name: lambda n=name: on(n) for name in states})


def _stage_of(change: Change) -> str:
    return "write" if change.service == AGENT else change.service


def _run_stages(
    members: Mapping[str, StageDriver],
    order: graphlib.TopologicalSorter[str],
    left: list[Change],
    states: Mapping[str, HostState],
    fleet: Fleet,
    runner: Runner,
) -> list[Done]:
    """Run each stage as soon as its dependencies are complete.

    Daemons that start in other stages can overload the database until a step fails. Such a step is retried alone.
    """
    stages, emit = tuple(each.stage for each in members.values()), runner.observer
    idle = {stage.name for stage in stages if _converged(stage, stages, left, states)}
    # A step's check may have read, or been, a file that has changed since.
    idle -= {it.service for state in states.values() for it in state.changes} & {it.name for it in stages if it.steps}
    # The guard has yet to pass their last restart.
    idle = {name for name in idle if not runner.interrupted(name)}
    with_health = {stage.name for stage in stages if any(part.health for part in stage.parts)}
    deployed = {host for host, state in states.items() if state.deployed}
    healthy = {name for state in states.values() for name, check in state.health.items() if check.ok}
    done: dict[str, Done] = {}
    rechecks: dict[frozenset[str], Future[set[str]]] = {}
    """The stages that had made changes -> the idle stages that were still converged after those."""
    errors: list[NinesError] = []
    rollouts: dict[str, Rollout] = {}
    deferred: dict[str, NinesError] = {}
    retrying = False
    with ThreadPoolExecutor(max(1, len(stages))) as pool:
        running: dict[Future[Done], str] = {}
        while order.is_active() and (running or not errors):
            if not running and (retrying := bool(deferred)):
                name = next(iter(deferred))
                del deferred[name]
                emit(Event("note", name, "retrying the failed step, now that no other stage runs"))
                running[pool.submit(rollouts[name].run)] = name
            for name in () if errors or deferred or retrying else order.get_ready():
                stage = members[name].stage
                # The first look is still valid if no dependency changed, or the stage has no health check.
                if name in idle and not (name in with_health and any(done[before].acted for before in stage.after)):
                    done[name] = Done()
                    order.done(name)
                    continue
                mine = [change for change in left if change.service == name]
                rollout = rollouts[name] = Rollout(members[name], mine, runner, deployed, was_healthy=name in healthy)
                if name not in idle:
                    running[pool.submit(rollout.run)] = name
                    continue
                acted = frozenset(other for other, one in done.items() if one.acted)
                if acted not in rechecks:
                    rest = tuple(other for other in stages if other.name in (idle & with_health) - done.keys())
                    rechecks[acted] = pool.submit(_still_converged, rest, fleet)
                running[pool.submit(_run_unless_converged, rollout, name, rechecks[acted])] = name
            if not running:
                continue
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                name = running.pop(future)
                error = future.exception()
                if error is None:
                    done[name] = future.result()
                    order.done(name)
                elif not isinstance(error, NinesError):
                    raise error
                elif members[name].retryable and (running or deferred) and not retrying:
                    deferred[name] = error
                else:
                    errors.append(error)
    if errors:
        raise combine_errors([*deferred.values(), *errors])
    return list(done.values())


def _recheck(members: Mapping[str, StageDriver], fleet: Fleet) -> None:
    """Catch daemons that passed their health check and crashed seconds later.

    One check at the end costs less than a delay after every start.
    """
    stages = [each.stage for each in members.values()]
    found = causes.find(stages, lambda host, request: call(get_host(fleet, host), request, timeout=LOOK_TIMEOUT))
    looping = {(cause.stage, cause.host) for cause in found if cause.looping}
    for stage in stages:
        if parts := [part for part in stage.parts if (stage.name, part.host) in looping]:
            on_each(parts, members[stage.name].await_health)


def _still_converged(stages: tuple[Stage, ...], fleet: Fleet) -> set[str]:
    """The idle stages that are still converged after a dependency changed.

    Takes one agent run per host. Rollouts would take one per member and step, which costs a small lab 10 s.
    """
    checks_only = tuple(
        replace(
            stage,
            parts=tuple(replace(part, resources=(), health=part.health_check) for part in stage.parts),
            preflight_checks=(),
        )
        for stage in stages
    )
    states = gather(checks_only, fleet)
    return {stage.name for stage in checks_only if _converged(stage, checks_only, [], states)}


def _run_unless_converged(rollout: Rollout, name: str, converged: Future[set[str]]) -> Done:
    return Done() if name in converged.result() else rollout.run()


def _converged(stage: Stage, stages: tuple[Stage, ...], left: list[Change], states: Mapping[str, HostState]) -> bool:
    """Whether the stage has no pending unit action, all its steps are done and all its members are healthy."""
    if any(change.service == stage.name for change in left):
        return False
    if any(not states[part.host].health[stage.name].ok for part in stage.parts if part.health is not None):
        return False
    steps = enumerate(steps_of(stages))
    return all(states[step.host].done[index].ok for index, (name, step) in steps if name == stage.name)
