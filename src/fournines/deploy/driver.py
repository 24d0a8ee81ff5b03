"""Single actions on the members of one stage: unit actions, health waits and steps. Callers decide their order."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Literal, TypeVar

from fournines.deploy import causes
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
_DIAGNOSE_S = 120.0
T = TypeVar("T")


def on_each(parts: Iterable[HostPart], work: Callable[[HostPart], T]) -> dict[str, T]:
    """In parallel; the results by host."""
    return run_parallel({part.host: lambda p=part: work(p) for part in parts})


def drivers(stages: Sequence[Stage], fleet: Fleet, observer: Observer) -> dict[str, StageDriver]:
    return {stage.name: StageDriver(stage, fleet, observer, causes.needed_by(stage, stages)) for stage in stages}


class StageDriver:
    """`needs`: the stages to search for the cause of a timeout. The methods raise HostError and WaitError."""

    def __init__(self, stage: Stage, fleet: Fleet, observer: Observer, needs: Sequence[Stage] = ()) -> None:
        self.stage = stage
        self.fleet = fleet
        self.parts = {part.host: part for part in stage.parts}
        self._needs = needs
        self._observer = observer
        self.retryable = False
        """The last failure was in a step that may be repeated."""

    def act(self, part: HostPart, actions_by_unit: Mapping[str, str]) -> dict[str, str]:
        """Start, stop, restart or reload units of one member. Returns the agent's result for each."""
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
        request = {"op": "units", "units": units, "timeout": self.stage.timeout, "check": check}
        response = self._call(
            part.host, request, len(actions_by_unit) * self.stage.timeout, self._waiting(part.host, doing)
        )
        for unit in response["failed"]:
            self._refuse_taken_ports(part.host, f"cannot {unit['action']} {unit['name']}", unit["holders"])
            journal = "".join(f"\n  {line}" for line in unit["journal"])
            raise HostError(
                part.host,
                f"{self.stage.name}: cannot {unit['action']} {unit['name']}: {unit['said']}{journal}",
                f"nines logs {part.host} {self.stage.name}",
                code="UNIT-FAILED",
            )
        for unit, result in response["did"].items():
            if result not in ("stale", "already"):
                self.emit("change", f"{result} {unit}", part.host, time.monotonic() - began)
        return response["did"]

    def await_health(self, part: HostPart) -> None:
        """Raise WaitError unless the member becomes healthy within the stage's timeout."""
        if part.health is None:
            return
        result = self._wait(part, self.stage.timeout)
        if not result["ok"]:
            self._refuse_taken_ports(part.host, f"waiting for {part.health.awaits}", result["holders"])
            timeout = (
                f"{part.host}: timed out after {self.stage.timeout:g} s waiting for {part.health.awaits} "
                f"({self.stage.name}); last seen: {_short(result['seen'])}"
            )
            # Prefer causes on this host: the other members are waiting too, and each reports its own.
            if found := self._causes(only=part.host) or self._causes():
                text, remedy = causes.explain(found, timeout)
                raise WaitError(f"{found[0].host}: {text}", remedy, code=found[0].code)
            raise WaitError(timeout, f"nines logs {part.host} {self.stage.name}", code="DEPLOY-UNHEALTHY")

    def _causes(self, only: str | None = None) -> list[causes.Cause]:
        """Failing units of this stage and its dependencies."""

        def call_agent(host: str, request: dict[str, Any]) -> dict[str, Any]:
            return call(get_host(self.fleet, host), request, timeout=_DIAGNOSE_S)

        return causes.find((*self._needs, self.stage), call_agent, only)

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
            f"{self.stage.name}: {what}: {'; '.join(details)}",
            f"stop that process on {host} ({'; '.join(commands)}), then run nines again",
            code="UNIT-PORT-IN-USE",
        )

    def unhealthy(self, parts: Sequence[HostPart], bound: float) -> list[HostPart]:
        """The members that do not become healthy within that many seconds."""
        healthy = on_each(parts, lambda part: part.health is None or self._wait(part, bound)["ok"])
        return [part for part in parts if not healthy[part.host]]

    def _wait(self, part: HostPart, bound: float) -> dict[str, Any]:
        health = part.health_check
        assert health is not None  # noqa: S101
        units = [resource.name for resource in part.resources if isinstance(resource, Unit)]
        request = {"op": "wait", "check": health.as_data(), "bound": bound, "units": units}
        return self._call(part.host, request, bound, self._waiting(part.host, health.awaits))

    def objection(self, part: HostPart) -> str | None:
        """Wait for the member's ok-to-stop check. Returns its last output if it times out."""
        if part.ok_to_stop is None:
            return None
        checked_on, check = part.ok_to_stop.host, part.ok_to_stop.check
        request = {"op": "wait", "check": check.as_data(), "bound": RESTART_GATE_S}
        response = self._call(checked_on, request, RESTART_GATE_S, self._waiting(part.host, check.awaits))
        return None if response["ok"] else _short(response["seen"])

    def run_step(self, step: Step, *, optional: bool = False) -> bool:
        """Returns whether it ran and succeeded. The failure of an `optional` step is only a warning."""
        began = time.monotonic()
        cache = StepCache(step.keep, get_host(self.fleet, step.host)) if step.keep else None
        command = (cache and cache.load_command()) or step.run
        response = self._run(step, command)
        if response["exit"] != 0 and command is not step.run:
            self.emit("note", f"{step.name}: the cached result is unusable, running the step", step.host)
            command = step.run
            response = self._run(step, command)
        for pause in step.retry_delays:
            if response["done"]["ok"] or response["exit"] in (0, None):
                break
            self.emit("note", f"{step.name}: {_failure(step, response)}; retrying in {pause:g} s", step.host)
            time.sleep(pause)
            response = self._run(step, command)
        if response["skipped"]:
            return False
        if not response["done"]["ok"]:
            error = self._step_error(step, response)
            if not optional:
                self.retryable = bool(step.retry_delays) and response["exit"] not in (0, None)
                raise error
            self.emit("note", f"warning: {error.message}; {error.remedy}", step.host)
            return False
        if cache and command is step.run:
            cache.save()
        self.emit("change", step.name, step.host, time.monotonic() - began)
        return True

    def _step_error(self, step: Step, response: Mapping[str, Any]) -> HostError | WaitError:
        where = f"{self.stage.name}: {step.name}"
        host, remedy = step.host, step.remedy or f"nines logs {step.host} {self.stage.name}"
        if response["exit"] == 0:
            seen = _short(response["done"]["seen"])
            text = f"{where}: timed out after {step.timeout:g} s waiting for {step.done.awaits}; last seen: {seen}"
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
            "name": f"{self.stage.name} {step.name}",
            "command": command.as_data(),
            "done": step.done.as_data(),
            "bound": step.timeout,
        }
        return self._call(step.host, request, command.timeout + step.timeout, self._waiting(step.host, step.name))

    def _call(self, host: str, request: dict[str, Any], bound: float, progress: Progress) -> dict[str, Any]:
        return call(get_host(self.fleet, host), request, timeout=bound + _TIMEOUT_MARGIN_S, progress=progress)

    def _waiting(self, host: str, what: str) -> Progress:
        def progress(text: str, seconds: float) -> None:
            self.emit("wait", f"{what}; last seen: {_short(text)}", host, seconds)

        return progress

    def emit(self, kind: Kind, text: str = "", host: str | None = None, seconds: float | None = None) -> None:
        self._observer(Event(kind, self.stage.name, text, host, seconds))


def _failure(step: Step, response: Mapping[str, Any], length: int = 300) -> str:
    """The step's exit status or timeout, and the last `length` characters of its output."""
    how = f"timed out after {step.run.timeout:g} s" if response["exit"] is None else f"exit {response['exit']}"
    output = (response["stderr"].strip() or response["stdout"].strip())[-length:]
    return f"{how}: {output}" if output else how


def _short(seen: object) -> str:
    """On one line, at most 300 characters."""
    text = " ".join(str(seen).split())
    return (text[:300] + " ...") if len(text) > 300 else text or "nothing"
