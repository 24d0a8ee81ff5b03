"""Rolls out one stage: steps before, starts, a rolling restart of stale members, steps after.

A member is one `HostPart`. It is stale when a file that one of its running units reads has changed. The rolling runner
restarts stale members. Two exceptions to its rules let an apply repair a bad configuration on several members:

- Stale members that stay unhealthy are restarted first, and do not wait for each other.
- If all members are stale, and none was healthy before the apply or is after a minute, all are restarted together.
"""

from __future__ import annotations

import contextlib
import itertools
import time
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace

from fournines.deploy.driver import StageDriver, on_each
from fournines.deploy.gather import Change
from fournines.deploy.rolling.phase import Phase, Restart
from fournines.deploy.rolling.preconditions import NotOkToStopError
from fournines.deploy.rolling.runner import Runner
from fournines.deploy.transport import run_parallel
from fournines.errors import NinesError
from fournines.model.steps import HostPart, Step

DOWN_S = 60.0
"""Seconds that stale members get to recover on their own while none is healthy."""
ADVISORY_S = 15.0
"""Seconds to wait for a step whose failure is only a warning."""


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

    `changes`: its pending unit actions. `deployed`: the hosts that were deployed before this apply.
    `was_healthy`: a member passed its check before this apply. The service may then be serving although the check now
    fails, from load or with its own new files.
    """

    def __init__(
        self,
        driver: StageDriver,
        changes: Iterable[Change],
        runner: Runner,
        deployed: Collection[str] = (),
        *,
        was_healthy: bool = False,
    ) -> None:
        self._driver = driver
        self._stage = driver.stage
        self._runner = runner
        self._deployed = deployed
        self._was_healthy = was_healthy
        self._done = Done()
        self._pending: dict[str, dict[str, str]] = {host: {} for host in driver.parts}
        for change in changes:
            self._pending[change.host][change.subject] = change.action
        self._phases: list[Callable[[], None]] = [
            self._undo_handovers,
            lambda: self._steps("before"),
            self._start,
            lambda: self._steps("started"),
            self._restart,
            lambda: self._steps("after"),
        ]

    def run(self) -> Done:
        """Raises NinesError. Another call then resumes with the phase that failed."""
        began = time.monotonic()
        self._driver.emit("start")
        try:
            while self._phases:
                self._phases[0]()
                del self._phases[0]
        except NinesError as error:
            self._driver.emit("fail", error.message, seconds=time.monotonic() - began)
            raise
        self._driver.emit("done", seconds=time.monotonic() - began)
        return self._done

    def _undo_handovers(self) -> None:
        """A member that a killed run has drained may fail its health check, and cannot take over from the next one.

        This may need daemons that are not running yet, so the apply tries again at its end.
        """
        with contextlib.suppress(NinesError):
            self._runner.undo_handovers({self._stage.name: self._driver})

    def _start(self) -> None:
        """Start and stop units. Afterwards, every member that is not stale is healthy."""
        if self._stage.start == "serial":
            for part in self._stage.parts:
                if self._pending_of(part, "start", "stop"):
                    self._start_one(part)
        on_each(self._stage.parts, self._start_one)

    def _start_one(self, part: HostPart) -> None:
        self._act(part, "start", "stop")
        if not self._pending_of(part, "restart", "reload"):
            self._await_health(part)

    def _await_health(self, part: HostPart) -> None:
        self._driver.await_health(part)
        self._driver.emit("done", "healthy", part.host)

    def _pending_of(self, part: HostPart, *actions: str) -> dict[str, str]:
        """The member's pending actions of these kinds, by unit."""
        return {unit: action for unit, action in self._pending[part.host].items() if action in actions}

    def _restart(self) -> None:
        driver, stage = self._driver, self._stage
        stale = [part for part in stage.parts if self._pending_of(part, "restart", "reload")]
        grace = min(DOWN_S, stage.timeout)
        unhealthy = driver.unhealthy(stale, grace)
        if unhealthy and len(unhealthy) == len(stage.parts) and not (self._was_healthy and unhealthy[1:]):
            driver.emit("note", f"all members are stale and unhealthy after {grace:g} s: restarting them together")
            on_each(unhealthy, lambda part: self._act(part, "restart", "reload"))
            on_each(unhealthy, self._await_health)
            return
        if failing := [part.host for part in driver.unhealthy(unhealthy, stage.timeout - grace)]:
            driver.emit("note", f"restarting stale, unhealthy members first: {', '.join(sorted(failing))}")
            self._runner.run(replace(self._phase(failing), repair=True, scope=None))
        try:
            self._runner.run(self._phase([part.host for part in stale if part.host not in failing]))
        except NotOkToStopError as error:
            # The next member could not be restarted either, and dependent stages are waiting.
            text = f"not restarted without {error.awaits}; the next nines apply retries: {error.seen}"
            driver.emit("note", text, error.host)

    def _phase(self, hosts: Sequence[str]) -> Phase:
        parts = self._driver.parts
        units = {host: parts[host].interrupted(self._pending[host]) for host in hosts}
        # A stage that only reloads, or that is on new hosts, cannot make a running cloud worse.
        guarded = any(units[it] and it in self._deployed for it in hosts) or self._runner.interrupted(self._stage.name)
        return Phase(
            name=self._stage.name,
            hosts=sorted(hosts, key=lambda host: parts[host].alone),
            work=lambda host: self._act(parts[host], "restart", "reload"),
            restarts=lambda host: [Restart(self._driver, parts[host], units[host], strict=False)],
            batchable={host for host in hosts if parts[host].alone},
            batch_size=len(parts) // 10,
            scope=self._stage.name if guarded else None,
            recorded=False,
        )

    def _act(self, part: HostPart, *actions: str) -> None:
        if not (pending := self._pending_of(part, *actions)):
            return
        for unit, result in self._driver.act(part, pending).items():
            if result == "stale":
                # It was started with outdated files since the gather: leave it to the rolling restart.
                self._pending[part.host][unit] = "restart"
            else:
                self._pending[part.host].pop(unit, None)
                if result != "already":
                    self._done.moved.append((part.host, unit, result))

    def _steps(self, when: str) -> None:
        wanted = (step for step in self._stage.steps if step.when == when)
        # Consecutive steps of the same name run concurrently on their hosts.
        for _, group in itertools.groupby(wanted, key=lambda step: step.name):
            steps = {step.host: step for step in group}
            exclusive = any(step.exclusive for step in steps.values())
            with self._runner.turn(self._stage.name, exclusive=True) if exclusive else contextlib.nullcontext():
                run_parallel({host: lambda s=step: self._step(s) for host, step in steps.items()})

    def _step(self, step: Step) -> None:
        if optional := step.advisory and step.host in self._deployed:
            step = replace(step, timeout=min(step.timeout, ADVISORY_S), retry_delays=())
        if self._driver.run_step(step, optional=optional):
            self._done.steps.append((step.host, step.name))
