"""One stage on its hosts: what is done before, start what does not run, restart what is stale one at a time (compute
hosts' own daemons, which nobody else needs, some at a time), what is done after.

A member is one `HostPart`. It is stale when a file that a running unit of it reads has changed. A stale member is
touched only while all other members are healthy. Two exceptions, for a wrong file on many is mended by restarting them:
members that are stale and do not get healthy by themselves come first, and do not wait for each other; and where all
are stale and none serves, they are restarted together, after a minute and not after the whole bound of a start.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal

from fournines.deploy import causes
from fournines.deploy.gather import Change
from fournines.deploy.step_cache import Kept
from fournines.deploy.transport import Progress, call, pick, together
from fournines.errors import HostError, WaitError
from fournines.events import Event, Observer
from fournines.hosts import Fleet
from fournines.model.resources import Unit
from fournines.model.steps import Command, HostPart, Stage, Step

Kind = Literal["start", "wait", "done", "fail", "change", "note"]
_SPARE = 200.0
"""Seconds beyond an operation's own bound: the agent waits up to 180 s for one of a killed run."""
SPARED_S = 180.0
"""Seconds for which a member is kept for the others. Who needs it for longer may need its new files."""
DOWN_S = 60.0
"""Seconds for which members may get healthy by themselves while none serves."""
ADVISORY_S = 15.0
"""Seconds for which a step is awaited whose failure is only a warning."""
_DIAGNOSE_S = 120.0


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
    """One run of one stage. `changes` are the starts and stops that it still needs, `needs` the stages
    in which the cause of a timeout may lie, `deployed` the hosts that ran units of ours before this apply."""

    def __init__(
        self,
        stage: Stage,
        changes: Iterable[Change],
        fleet: Fleet,
        tell: Observer,
        needs: Sequence[Stage] = (),
        deployed: Collection[str] = (),
    ) -> None:
        self._stage = stage
        self._needs = needs
        self._deployed = deployed
        self._fleet = fleet
        self._tell = tell
        self._done = Done()
        self._moves: dict[str, dict[str, str]] = {part.host: {} for part in stage.parts}
        for change in changes:
            self._moves[change.host][change.subject] = change.action

    def run(self) -> Done:
        """Bring the stage to its end. Raises HostError and WaitError."""
        began = time.monotonic()
        self._say("start")
        try:
            self._steps("before")
            self._start()
            self._steps("started")
            self._restart()
            self._steps("after")
        except (HostError, WaitError) as error:
            self._say("fail", error.message, seconds=time.monotonic() - began)
            raise
        self._say("done", seconds=time.monotonic() - began)
        return self._done

    def await_health(self, parts: Sequence[HostPart]) -> None:
        """Raises WaitError unless these members are healthy within the stage's bound."""
        self._each(parts, self._await_health)

    # --- members ---

    def _start(self) -> None:
        """Start what does not run and stop what must not; every member that is not stale is healthy then."""
        if self._stage.start == "serial":
            for part in self._stage.parts:
                if self._moves_of(part, "start", "stop"):
                    self._start_one(part)
        self._each(self._stage.parts, self._start_one)

    def _start_one(self, part: HostPart) -> None:
        if moves := self._moves_of(part, "start", "stop"):
            self._move(part, moves)
        if not self._moves_of(part, "restart", "reload"):
            self._await_health(part)
            self._say("done", "healthy", part.host)

    def _moves_of(self, part: HostPart, *actions: str) -> dict[str, str]:
        """Units of a member that still need one of these."""
        return {unit: action for unit, action in self._moves[part.host].items() if action in actions}

    def _restart(self) -> None:
        stale = [part for part in self._stage.parts if self._moves_of(part, "restart", "reload")]
        if not stale:
            return
        soon = min(DOWN_S, self._stage.bound)
        unhealthy = self._unhealthy(stale, soon)
        if len(unhealthy) == len(self._stage.parts):
            self._say("note", f"all are stale, and none got healthy in {soon:g} s: restarted together")
            self._each(unhealthy, self._restart_one)
            return
        sick = {part.host for part in self._unhealthy(unhealthy, self._stage.bound - soon)}
        if sick:
            self._say("note", f"first those that are stale and not healthy: {', '.join(sorted(sick))}")
        # Each time it stays the rolling order.
        first, then = [part for part in stale if part.host in sick], [part for part in stale if part.host not in sick]
        for batch in (*self.batches(first), *self.batches(then)):
            now = {part.host for part in batch}
            needed = now.isdisjoint(sick)
            sick -= now
            self._each([part for part in self._stage.parts if part.host not in now | sick], self._await_health)
            if needed and not all(spared for _, spared in self._each(batch, self._spared)):
                # Nor would they spare the next one, and who waits for this stage has other work.
                return
            self._each(batch, self._restart_one)

    def batches(self, stale: Sequence[HostPart]) -> Iterable[Sequence[HostPart]]:
        """Who is restarted at the same time: one member, or many of those that are `alone`."""
        alone = [part for part in stale if part.alone]
        yield from ([part] for part in stale if not part.alone)
        yield from ([part] for part in alone[:1])
        most = max(1, len(self._stage.parts) // 10)
        yield from (alone[begin : begin + most] for begin in range(1, len(alone), most))

    def _restart_one(self, part: HostPart) -> None:
        self._move(part, self._moves_of(part, "restart", "reload"))
        self._await_health(part)
        self._say("done", "healthy", part.host)

    def _spared(self, part: HostPart) -> bool:
        """Whether it may be restarted. Waits for that. One that is only reloaded goes on serving."""
        if part.spared is None or not self._moves_of(part, "restart"):
            return True
        asked, check = part.spared.host, part.spared.check
        request = {"op": "wait", "check": check.as_data(), "bound": SPARED_S}
        answer = self._call(asked, request, SPARED_S, self._waiting(part.host, check.awaits))
        if answer["ok"]:
            return True
        what = f"restarted without {check.awaits}"
        if part.spared.must:
            what = f"not {what}; a later nines apply does it"
        self._say("note", f"{what}: {_short(answer['seen'])}", part.host)
        return not part.spared.must

    def _move(self, part: HostPart, moves: dict[str, str]) -> None:
        """Start, stop, restart or reload units of one member."""
        began = time.monotonic()
        # One that nothing declares any more is stopped, which needs no more than its name.
        declared = {name: Unit(name=name) for name in moves}
        declared |= {unit.name: unit for unit in part.resources if isinstance(unit, Unit)}
        units = [
            {
                "name": name,
                "action": action,
                "reads": list(declared[name].reads),
                "reload_reads": list(declared[name].reload_reads),
            }
            for name, action in moves.items()
        ]
        doing = ", ".join(f"{action} {unit}" for unit, action in moves.items())
        check = part.health.as_data() if part.health else None
        request = {"op": "units", "units": units, "timeout": self._stage.bound, "check": check}
        answer = self._call(part.host, request, len(moves) * self._stage.bound, self._waiting(part.host, doing))
        for unit in answer["failed"]:
            self._refuse_taken_ports(part.host, f"cannot {unit['action']} {unit['name']}", unit["holders"])
            journal = "".join(f"\n  {line}" for line in unit["journal"])
            raise HostError(
                part.host,
                f"{self._stage.name}: cannot {unit['action']} {unit['name']}: {unit['said']}{journal}",
                f"nines logs {part.host} {self._stage.name}",
            )
        for unit, became in answer["did"].items():
            if became == "stale":
                # Somebody started it with older files since we looked: its turn is in the rolling restart.
                self._moves[part.host][unit] = "restart"
            else:
                self._moves[part.host].pop(unit, None)
                if became != "already":
                    self._done.moved.append((part.host, unit, became))
                    self._say("change", f"{became} {unit}", part.host, time.monotonic() - began)

    def _await_health(self, part: HostPart) -> None:
        """Raises WaitError when the member is not healthy within the stage's bound."""
        if part.health is None:
            return
        result = self._wait(part, self._stage.bound)
        if not result["ok"]:
            self._refuse_taken_ports(part.host, f"no sign of {part.health.awaits}", result["holders"])
            timeout = (
                f"{part.host}: waited {self._stage.bound:g} s for {part.health.awaits} ({self._stage.name}); "
                f"last seen: {_short(result['seen'])}"
            )
            # Other members wait too, and each reports its own host.
            if found := self._causes(only=part.host) or self._causes():
                text, remedy = causes.explained(found, timeout)
                raise WaitError(f"{found[0].host}: {text}", remedy)
            raise WaitError(timeout, f"nines logs {part.host} {self._stage.name}")

    def _causes(self, only: str | None = None) -> list[causes.Cause]:
        """Failing units of this stage and of those that it needs."""

        def ask(host: str, request: dict[str, Any]) -> dict[str, Any]:
            return call(pick(self._fleet, host), request, timeout=_DIAGNOSE_S)

        return causes.find((*self._needs, self._stage), ask, only)

    def _refuse_taken_ports(self, host: str, what: str, holders: Sequence[Mapping[str, Any]]) -> None:
        """Raises HostError when a process that is none of ours has a port that ours needs."""
        if not holders:
            return
        told = [
            f"port {one['port']} of {one['address']} is held by {one['program']} (pid {one['pid']}, "
            f"{one['unit'] or 'no unit'})"
            for one in holders
        ]
        ends = [f"systemctl disable --now {one['unit']}" if one["unit"] else f"kill {one['pid']}" for one in holders]
        raise HostError(
            host,
            f"{self._stage.name}: {what}: {'; '.join(told)}",
            f"end it on {host} ({'; '.join(ends)}), then run it again",
        )

    def _unhealthy(self, parts: Sequence[HostPart], bound: float) -> list[HostPart]:
        """Those that do not get healthy within so many seconds."""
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
        # The same thing on several hosts is done on all at once.
        for _, group in itertools.groupby(wanted, key=lambda step: step.name):
            steps = {step.host: step for step in group}
            together({host: lambda s=step: self._step(s) for host, step in steps.items()})

    def _step(self, step: Step) -> None:
        began = time.monotonic()
        optional = step.advisory and step.host in self._deployed
        if optional:
            step = replace(step, bound=min(step.bound, ADVISORY_S), again=())
        kept = Kept(step.keep, pick(self._fleet, step.host)) if step.keep else None
        command = (kept and kept.given()) or step.run
        answer = self._run(step, command)
        if answer["exit"] != 0 and command is not step.run:
            self._say("note", f"{step.name}: what was kept cannot be used, so from the start", step.host)
            command = step.run
            answer = self._run(step, command)
        for pause in step.again:
            if answer["done"]["ok"] or answer["exit"] in (0, None):
                break
            self._say("note", f"{step.name}: {_failure(step, answer)}; again in {pause:g} s", step.host)
            time.sleep(pause)
            answer = self._run(step, command)
        if answer["skipped"]:
            return
        if not answer["done"]["ok"]:
            error = self._step_error(step, answer)
            if not optional:
                raise error
            self._say("note", f"warning: {error.message}; {error.remedy}", step.host)
            return
        if kept and command is step.run:
            kept.save()
        self._done.steps.append((step.host, step.name))
        self._say("change", step.name, step.host, time.monotonic() - began)

    def _step_error(self, step: Step, answer: Mapping[str, Any]) -> HostError | WaitError:
        where = f"{self._stage.name}: {step.name}"
        host, remedy = step.host, step.remedy or f"nines logs {step.host} {self._stage.name}"
        if answer["exit"] == 0:
            seen = _short(answer["done"]["seen"])
            text = f"{where}: it ran, then waited {step.bound:g} s for {step.done.awaits}; last seen: {seen}"
        else:
            text = f"{where}: {_failure(step, answer, 1500)}"
        # A program that failed has said why; one that timed out waited for somebody else.
        if answer["exit"] in (0, None) and not step.remedy and (found := self._causes()):
            text, remedy = causes.explained(found, f"{host}: {text}")
            host = found[0].host
        return WaitError(f"{host}: {text}", remedy) if answer["exit"] == 0 else HostError(host, text, remedy)

    def _run(self, step: Step, command: Command) -> dict[str, Any]:
        request = {
            "op": "run",
            "name": f"{self._stage.name} {step.name}",
            "command": command.as_data(),
            "done": step.done.as_data(),
            "bound": step.bound,
        }
        return self._call(step.host, request, command.timeout + step.bound, self._waiting(step.host, step.name))

    # --- telling and calling ---

    def _each(self, parts: Sequence[HostPart], work: Callable[[HostPart], Any]) -> list[tuple[HostPart, Any]]:
        results = together({part.host: lambda p=part: work(p) for part in parts})
        return [(part, results[part.host]) for part in parts]

    def _call(self, host: str, request: dict[str, Any], bound: float, progress: Progress) -> dict[str, Any]:
        return call(pick(self._fleet, host), request, timeout=bound + _SPARE, progress=progress)

    def _waiting(self, host: str, what: str) -> Progress:
        def progress(text: str, seconds: float) -> None:
            self._say("wait", f"{what}; last seen: {_short(text)}", host, seconds)

        return progress

    def _say(self, kind: Kind, text: str = "", host: str | None = None, seconds: float | None = None) -> None:
        self._tell(Event(kind, self._stage.name, text, host, seconds))


def _failure(step: Step, answer: Mapping[str, Any], length: int = 300) -> str:
    """How a run ended, and at most so many of the last characters that it said."""
    how = f"timed out after {step.run.timeout:g} s" if answer["exit"] is None else f"exit {answer['exit']}"
    output = (answer["stderr"].strip() or answer["stdout"].strip())[-length:]
    return f"{how}: {output}" if output else how


def _short(seen: object) -> str:
    """On one line, at most 300 characters."""
    text = " ".join(str(seen).split())
    return (text[:300] + " ...") if len(text) > 300 else text or "nothing"
