"""Rolls out one stage: steps before, starts, a rolling restart of stale members, steps after.

A member is one `HostPart`. It is stale when a file that one of its running units reads has changed. Stale members are
restarted one at a time (in batches for compute hosts' own daemons, which no other host needs), and only while all other
members are healthy. Two exceptions let an apply repair a bad configuration on several members:

- Stale members that stay unhealthy are restarted first, and do not wait for each other.
- If all members are stale and none is healthy after a minute, all are restarted together.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal

from fournines.deploy import causes
from fournines.deploy.gather import Change
from fournines.deploy.step_cache import StepCache
from fournines.deploy.transport import Progress, call, get_host, run_parallel
from fournines.errors import HostError, WaitError
from fournines.events import Event, Observer
from fournines.hosts import Fleet
from fournines.model.resources import Unit
from fournines.model.steps import Command, HostPart, Stage, Step

Kind = Literal["start", "wait", "done", "fail", "change", "note"]
_TIMEOUT_MARGIN_S = 200.0
"""Seconds added to an operation's timeout: the agent waits up to 180 s for a killed run's lock."""
RESTART_GATE_S = 180.0
"""Seconds to wait until the others can do without a member. If they need it longer, they may need its new files."""
DOWN_S = 60.0
"""Seconds that stale members get to recover on their own while none is healthy."""
ADVISORY_S = 15.0
"""Seconds to wait for a step whose failure is only a warning."""
_DIAGNOSE_S = 120.0
GATE_MEMBERS = 64
"""A larger stage is checked whole only before its first restart; then the last batch, and this many members in turn."""


@dataclass(slots=True)
class Done:
    """What a stage did."""

    moved: list[tuple[str, str, str]] = field(default_factory=list[tuple[str, str, str]])
    """(host, unit, action)."""
    steps: list[tuple[str, str]] = field(default_factory=list[tuple[str, str]])
    """(host, step)."""

    @property
    def acted(self) -> bool:
        return bool(self.moved or self.steps)


class Rollout:
    """One run of one stage.

    `changes`: its pending unit actions. `needs`: the stages to search for the cause of a timeout. `deployed`: the hosts
    that were deployed before this apply.
    """

    def __init__(
        self,
        stage: Stage,
        changes: Iterable[Change],
        fleet: Fleet,
        observer: Observer,
        needs: Sequence[Stage] = (),
        deployed: Collection[str] = (),
    ) -> None:
        self._stage = stage
        self._needs = needs
        self._deployed = deployed
        self._fleet = fleet
        self._observer = observer
        self._done = Done()
        self._pending: dict[str, dict[str, str]] = {part.host: {} for part in stage.parts}
        for change in changes:
            self._pending[change.host][change.subject] = change.action
        self._phases: list[Callable[[], None]] = [
            lambda: self._steps("before"),
            self._start,
            lambda: self._steps("started"),
            self._restart,
            lambda: self._steps("after"),
        ]
        self.retryable = False
        """It failed in a step that may be repeated."""

    def run(self) -> Done:
        """Raises HostError and WaitError. Another call then resumes with the phase that failed."""
        began = time.monotonic()
        self._emit("start")
        try:
            while self._phases:
                self._phases[0]()
                del self._phases[0]
        except (HostError, WaitError) as error:
            self._emit("fail", error.message, seconds=time.monotonic() - began)
            raise
        self._emit("done", seconds=time.monotonic() - began)
        return self._done

    def await_health(self, parts: Sequence[HostPart]) -> None:
        """Raise WaitError unless these members become healthy within the stage's timeout."""
        self._each(parts, self._await_health)

    # --- members ---

    def _start(self) -> None:
        """Start and stop units. Afterwards, every member that is not stale is healthy."""
        if self._stage.start == "serial":
            for part in self._stage.parts:
                if self._pending_of(part, "start", "stop"):
                    self._start_one(part)
        self._each(self._stage.parts, self._start_one)

    def _start_one(self, part: HostPart) -> None:
        if actions_by_unit := self._pending_of(part, "start", "stop"):
            self._act(part, actions_by_unit)
        if not self._pending_of(part, "restart", "reload"):
            self._await_health(part)
            self._emit("done", "healthy", part.host)

    def _pending_of(self, part: HostPart, *actions: str) -> dict[str, str]:
        """The member's pending actions of these kinds, by unit."""
        return {unit: action for unit, action in self._pending[part.host].items() if action in actions}

    def _restart(self) -> None:
        stale = [part for part in self._stage.parts if self._pending_of(part, "restart", "reload")]
        if not stale:
            return
        grace = min(DOWN_S, self._stage.bound)
        unhealthy = self._unhealthy(stale, grace)
        if len(unhealthy) == len(self._stage.parts):
            self._emit("note", f"all members are stale and unhealthy after {grace:g} s: restarting them together")
            self._each(unhealthy, self._restart_one)
            return
        failing = {part.host for part in self._unhealthy(unhealthy, self._stage.bound - grace)}
        if failing:
            self._emit("note", f"restarting stale, unhealthy members first: {', '.join(sorted(failing))}")
        # Both groups keep the rolling order.
        first = [part for part in stale if part.host in failing]
        then = [part for part in stale if part.host not in failing]
        previous: Sequence[HostPart] = ()
        for number, batch in enumerate((*self.batches(first), *self.batches(then))):
            now = {part.host for part in batch}
            needed = now.isdisjoint(failing)
            failing -= now
            others = [part for part in self._gate(number, previous) if part.health and part.host not in now]
            self._each([part for part in others if part.host not in failing], self._await_health)
            if needed and not all(allowed for _, allowed in self._each(batch, self._may_restart)):
                # The next member could not be restarted either, and dependent stages are waiting.
                return
            self._each(batch, self._restart_one)
            previous = batch

    def _gate(self, number: int, previous: Sequence[HostPart]) -> Iterable[HostPart]:
        """The members that must be healthy before that batch restarts."""
        parts = self._stage.parts
        if number == 0 or len(parts) <= GATE_MEMBERS:
            return parts
        in_turn = (parts[(number * GATE_MEMBERS + step) % len(parts)] for step in range(GATE_MEMBERS))
        return {part.host: part for part in (*previous, *in_turn)}.values()

    def batches(self, stale: Sequence[HostPart]) -> Iterable[Sequence[HostPart]]:
        """Groups that restart together: one member, or up to a tenth of the stage for members that are `alone`."""
        alone = [part for part in stale if part.alone]
        yield from ([part] for part in stale if not part.alone)
        yield from ([part] for part in alone[:1])
        most = max(1, len(self._stage.parts) // 10)
        yield from (alone[begin : begin + most] for begin in range(1, len(alone), most))

    def _restart_one(self, part: HostPart) -> None:
        self._act(part, self._pending_of(part, "restart", "reload"))
        self._await_health(part)
        self._emit("done", "healthy", part.host)

    def _may_restart(self, part: HostPart) -> bool:
        """Wait until the others can do without the member; return whether to restart it. A reload needs no wait."""
        if part.spared is None or not self._pending_of(part, "restart"):
            return True
        checked_on, check = part.spared.host, part.spared.check
        request = {"op": "wait", "check": check.as_data(), "bound": RESTART_GATE_S}
        response = self._call(checked_on, request, RESTART_GATE_S, self._waiting(part.host, check.awaits))
        if response["ok"]:
            return True
        what = f"restarted without {check.awaits}"
        if part.spared.must:
            what = f"not {what}; the next nines apply retries"
        self._emit("note", f"{what}: {_short(response['seen'])}", part.host)
        return not part.spared.must

    def _act(self, part: HostPart, actions_by_unit: dict[str, str]) -> None:
        """Start, stop, restart or reload units of one member."""
        began = time.monotonic()
        # A unit that is no longer declared is only stopped, for which its name is enough.
        declared = {name: Unit(name=name) for name in actions_by_unit}
        declared |= {unit.name: unit for unit in part.resources if isinstance(unit, Unit)}
        units = [
            {
                "name": name,
                "action": action,
                "reads": list(declared[name].reads),
                "reload_reads": list(declared[name].reload_reads),
                **({"managed": True} if declared[name].managed else {}),
            }
            for name, action in actions_by_unit.items()
        ]
        doing = ", ".join(f"{action} {unit}" for unit, action in actions_by_unit.items())
        check = part.health.as_data() if part.health else None
        request = {"op": "units", "units": units, "timeout": self._stage.bound, "check": check}
        response = self._call(
            part.host, request, len(actions_by_unit) * self._stage.bound, self._waiting(part.host, doing)
        )
        for unit in response["failed"]:
            self._refuse_taken_ports(part.host, f"cannot {unit['action']} {unit['name']}", unit["holders"])
            journal = "".join(f"\n  {line}" for line in unit["journal"])
            raise HostError(
                part.host,
                f"{self._stage.name}: cannot {unit['action']} {unit['name']}: {unit['said']}{journal}",
                f"nines logs {part.host} {self._stage.name}",
                code="UNIT-FAILED",
            )
        for unit, result in response["did"].items():
            if result == "stale":
                # It was started with outdated files since the gather: leave it to the rolling restart.
                self._pending[part.host][unit] = "restart"
            else:
                self._pending[part.host].pop(unit, None)
                if result != "already":
                    self._done.moved.append((part.host, unit, result))
                    self._emit("change", f"{result} {unit}", part.host, time.monotonic() - began)

    def _await_health(self, part: HostPart) -> None:
        """Raise WaitError unless the member becomes healthy within the stage's timeout."""
        if part.health is None:
            return
        result = self._wait(part, self._stage.bound)
        if not result["ok"]:
            self._refuse_taken_ports(part.host, f"waiting for {part.health.awaits}", result["holders"])
            timeout = (
                f"{part.host}: timed out after {self._stage.bound:g} s waiting for {part.health.awaits} "
                f"({self._stage.name}); last seen: {_short(result['seen'])}"
            )
            # Prefer causes on this host: the other members are waiting too, and each reports its own.
            if found := self._causes(only=part.host) or self._causes():
                text, remedy = causes.explain(found, timeout)
                raise WaitError(f"{found[0].host}: {text}", remedy, code=found[0].code)
            raise WaitError(timeout, f"nines logs {part.host} {self._stage.name}", code="DEPLOY-UNHEALTHY")

    def _causes(self, only: str | None = None) -> list[causes.Cause]:
        """Failing units of this stage and its dependencies."""

        def call_agent(host: str, request: dict[str, Any]) -> dict[str, Any]:
            return call(get_host(self._fleet, host), request, timeout=_DIAGNOSE_S)

        return causes.find((*self._needs, self._stage), call_agent, only)

    def _refuse_taken_ports(self, host: str, what: str, holders: Sequence[Mapping[str, Any]]) -> None:
        """Raise HostError if a foreign process holds a port that one of our units needs."""
        if not holders:
            return
        details = [
            f"port {one['port']} of {one['address']} is held by {one['program']} (pid {one['pid']}, "
            f"{one['unit'] or 'no unit'})"
            for one in holders
        ]
        commands = [
            f"systemctl disable --now {one['unit']}" if one["unit"] else f"kill {one['pid']}" for one in holders
        ]
        raise HostError(
            host,
            f"{self._stage.name}: {what}: {'; '.join(details)}",
            f"stop that process on {host} ({'; '.join(commands)}), then run nines again",
            code="UNIT-PORT-IN-USE",
        )

    def _unhealthy(self, parts: Sequence[HostPart], bound: float) -> list[HostPart]:
        """The members that do not become healthy within that many seconds."""
        waited = self._each(parts, lambda part: part.health is None or self._wait(part, bound)["ok"])
        return [part for part, healthy in waited if not healthy]

    def _wait(self, part: HostPart, bound: float) -> dict[str, Any]:
        health = part.health_check
        assert health is not None  # noqa: S101
        units = [resource.name for resource in part.resources if isinstance(resource, Unit)]
        request = {"op": "wait", "check": health.as_data(), "bound": bound, "units": units}
        return self._call(part.host, request, bound, self._waiting(part.host, health.awaits))

    # --- steps ---

    def _steps(self, when: str) -> None:
        wanted = (step for step in self._stage.steps if step.when == when)
        # Consecutive steps of the same name run concurrently on their hosts.
        for _, group in itertools.groupby(wanted, key=lambda step: step.name):
            steps = {step.host: step for step in group}
            run_parallel({host: lambda s=step: self._step(s) for host, step in steps.items()})

    def _step(self, step: Step) -> None:
        began = time.monotonic()
        optional = step.advisory and step.host in self._deployed
        if optional:
            step = replace(step, bound=min(step.bound, ADVISORY_S), again=())
        cache = StepCache(step.keep, get_host(self._fleet, step.host)) if step.keep else None
        command = (cache and cache.load_command()) or step.run
        response = self._run(step, command)
        if response["exit"] != 0 and command is not step.run:
            self._emit("note", f"{step.name}: the cached result is unusable, running the step", step.host)
            command = step.run
            response = self._run(step, command)
        for pause in step.again:
            if response["done"]["ok"] or response["exit"] in (0, None):
                break
            self._emit("note", f"{step.name}: {_failure(step, response)}; retrying in {pause:g} s", step.host)
            time.sleep(pause)
            response = self._run(step, command)
        if response["skipped"]:
            return
        if not response["done"]["ok"]:
            error = self._step_error(step, response)
            if not optional:
                self.retryable = bool(step.again) and response["exit"] not in (0, None)
                raise error
            self._emit("note", f"warning: {error.message}; {error.remedy}", step.host)
            return
        if cache and command is step.run:
            cache.save()
        self._done.steps.append((step.host, step.name))
        self._emit("change", step.name, step.host, time.monotonic() - began)

    def _step_error(self, step: Step, response: Mapping[str, Any]) -> HostError | WaitError:
        where = f"{self._stage.name}: {step.name}"
        host, remedy = step.host, step.remedy or f"nines logs {step.host} {self._stage.name}"
        if response["exit"] == 0:
            seen = _short(response["done"]["seen"])
            text = f"{where}: timed out after {step.bound:g} s waiting for {step.done.awaits}; last seen: {seen}"
            code = "STEP-INCOMPLETE"
        else:
            text = f"{where}: {_failure(step, response, 1500)}"
            code = "STEP-TIMEOUT" if response["exit"] is None else "STEP-FAILED"
        # A program that failed has printed its reason; after a timeout, the cause is usually another unit.
        if response["exit"] in (0, None) and not step.remedy and (found := self._causes()):
            text, remedy = causes.explain(found, f"{host}: {text}")
            host, code = found[0].host, found[0].code
        if response["exit"] == 0:
            return WaitError(f"{host}: {text}", remedy, code=code)
        return HostError(host, text, remedy, code=code)

    def _run(self, step: Step, command: Command) -> dict[str, Any]:
        request = {
            "op": "run",
            "name": f"{self._stage.name} {step.name}",
            "command": command.as_data(),
            "done": step.done.as_data(),
            "bound": step.bound,
        }
        return self._call(step.host, request, command.timeout + step.bound, self._waiting(step.host, step.name))

    # --- events and agent calls ---

    def _each(self, parts: Sequence[HostPart], work: Callable[[HostPart], Any]) -> list[tuple[HostPart, Any]]:
        results = run_parallel({part.host: lambda p=part: work(p) for part in parts})
        return [(part, results[part.host]) for part in parts]

    def _call(self, host: str, request: dict[str, Any], bound: float, progress: Progress) -> dict[str, Any]:
        return call(get_host(self._fleet, host), request, timeout=bound + _TIMEOUT_MARGIN_S, progress=progress)

    def _waiting(self, host: str, what: str) -> Progress:
        def progress(text: str, seconds: float) -> None:
            self._emit("wait", f"{what}; last seen: {_short(text)}", host, seconds)

        return progress

    def _emit(self, kind: Kind, text: str = "", host: str | None = None, seconds: float | None = None) -> None:
        self._observer(Event(kind, self._stage.name, text, host, seconds))


def _failure(step: Step, response: Mapping[str, Any], length: int = 300) -> str:
    """The step's exit status or timeout, and the last `length` characters of its output."""
    how = f"timed out after {step.run.timeout:g} s" if response["exit"] is None else f"exit {response['exit']}"
    output = (response["stderr"].strip() or response["stdout"].strip())[-length:]
    return f"{how}: {output}" if output else how


def _short(seen: object) -> str:
    """On one line, at most 300 characters."""
    text = " ".join(str(seen).split())
    return (text[:300] + " ...") if len(text) > 300 else text or "nothing"
