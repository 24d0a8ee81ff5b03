"""Runs an operation's phases. Each batch of hosts goes through:

    prepare -> check peers -> record -> drain -> install -> hand over -> check peers again
            -> work -> undrain -> await health -> hand back -> guard -> record

A run may be killed at any point. The next one begins with the interrupted batch, and has the first run's baseline.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from fournines.deploy.driver import StageDriver
from fournines.deploy.rolling.checkpoint import Checkpoint
from fournines.deploy.rolling.guard import Guard
from fournines.deploy.rolling.lock import RestartLock
from fournines.deploy.rolling.phase import CLOUD, Phase, Restart, SkipHost
from fournines.deploy.rolling.preconditions import await_healthy, await_ok_to_stop, await_peers
from fournines.deploy.transport import run_parallel
from fournines.errors import NinesError
from fournines.events import Event, Observer
from fournines.model.steps import Disruption

_HANDOVERS = "handovers"
"""The checkpoint's section for members that have handed work over. Any later apply hands it back."""
Skipped = dict[str, Sequence[str]]
"""Host -> the reasons why it was left out."""


@dataclass(frozen=True, slots=True)
class Runner:
    """Phases of different names may run in concurrent threads. The methods raise NinesError."""

    operation: str
    observer: Observer
    checkpoint: Checkpoint = field(default_factory=Checkpoint)
    guard: Guard | None = None
    lock: RestartLock = field(default_factory=RestartLock)

    @property
    def unfinished(self) -> bool:
        """Whether the operation has begun, in this run or an earlier one."""
        return bool(self.checkpoint.section(self.operation))

    def completed(self, phase: str) -> Sequence[str]:
        return self._get(f"completed {phase}") or ()

    def interrupted(self, phase: str) -> Sequence[str]:
        """The batch at which an earlier run was killed or stopped."""
        return self._get(f"active {phase}") or ()

    def finish(self) -> None:
        """End the operation: the next one begins anew, with its own baseline."""
        self.checkpoint.clear(self.operation)

    def run(self, phase: Phase) -> Skipped:
        done, interrupted = [*self.completed(phase.name)], self.interrupted(phase.name)
        waiting = [host for host in phase.hosts if host not in done]
        batch = [host for host in waiting if host in interrupted]
        if interrupted and not batch and not phase.repair:
            self._conclude(phase, interrupted)
        skipped: Skipped = {}
        batches: list[Sequence[str]] = []
        while waiting:
            batch = batch or phase.next_batch(waiting, done)
            ignored = {*(waiting if phase.repair else batch)}
            only = {peer for host in batch for peer in phase.peers(host)} if phase.peers else None
            peers = partial(await_peers, only=only, ignored=ignored, batches=batches)
            if changed := self._run_batch(phase, batch, peers, skipped):
                done += changed
                batches.append(changed)
                if phase.recorded:
                    self._put(f"completed {phase.name}", done)
            self._conclude(phase, changed)
            waiting, batch = [host for host in waiting if host not in batch], []
        return skipped

    def baseline(self, scope: str = CLOUD) -> Collection[str]:
        """The problems at the operation's first call for this scope."""
        if self.guard and self._get(f"baseline {scope}") is None:
            self._put(f"baseline {scope}", [each.key for each in self.guard.problems(scope, ())])
        return self._get(f"baseline {scope}") or ()

    def judge(self, step: str, scope: str = CLOUD, hosts: Collection[str] = (), *, outage: bool = False) -> None:
        """Stop at a new problem. For work outside a phase, call `baseline` before it."""
        if self.guard:
            self.guard.judge(step, scope, hosts, self.baseline(scope), self.observer, outage=outage)

    def turn(self, name: str, *, exclusive: bool) -> contextlib.AbstractContextManager[bool]:
        """See `RestartLock.hold`."""
        began = time.monotonic()

        def progress(holder: str) -> None:
            self.observer(Event("wait", name, f"the restart of {holder}", seconds=time.monotonic() - began))

        return self.lock.hold(name, progress, exclusive=exclusive)

    def undo_handovers(self, drivers: Mapping[str, StageDriver]) -> None:
        """Those of interrupted runs, on the members of these stages."""
        for key, units in self.checkpoint.section(_HANDOVERS).items():
            stage, host = key.split()
            if stage in drivers and (part := drivers[stage].parts.get(host)) and part.disruptions:
                self._hand_back([Restart(drivers[stage], part, units)])

    def _run_batch(
        self, phase: Phase, batch: Sequence[str], peers: Callable[[Sequence[Restart]], None], skipped: Skipped
    ) -> list[str]:
        """Returns the hosts that were not skipped."""

        def attempt(action: Callable[[str], object] | None, host: str) -> object:
            try:
                return action and action(host)
            except SkipHost as skip:
                skipped[host] = skip.args
                self.observer(Event("note", phase.name, f"skipped: {'; '.join(skip.args)}", host))

        _on_each(batch, partial(attempt, phase.prepare))
        if not (restarts := {host: phase.restarts(host) for host in batch if host not in skipped}):
            return []
        peers(_flat(restarts))
        stoppable = [] if phase.repair else await_ok_to_stop(_flat(restarts))
        if phase.scope:
            self.baseline(phase.scope)
        if phase.scope or phase.recorded:
            self._put(f"active {phase.name}", restarts)
        handovers = {} if phase.repair else dict(restarts)
        if drain := phase.drain:
            for host in (hosts := [*restarts]):
                if attempt(partial(drain.drain, batch=hosts), host) or host in skipped:
                    handovers.pop(host, None)
            for host in restarts.keys() & skipped:
                drain.undrain(host)
                del restarts[host]
        _on_each(restarts, phase.install)
        with self.turn(phase.name, exclusive=any(each.exclusive for each in _disruptions(restarts))) as waited:
            try:
                _on_each(handovers, lambda host: self._hand_over(handovers[host]))
                if waited or drain or phase.install or any(each.before for each in _disruptions(handovers)):
                    peers(_flat(restarts))
                    await_ok_to_stop(stoppable)
            except NinesError:
                with contextlib.suppress(NinesError):
                    _on_each(handovers, lambda host: self._hand_back(handovers[host]))
                raise
            _on_each(restarts, phase.work)
            if drain:
                for host in restarts:
                    drain.undrain(host)
            _on_each(restarts, lambda host: self._return(phase, host, restarts[host], handovers.get(host, ())))
        return [*restarts]

    def _return(self, phase: Phase, host: str, restarts: Sequence[Restart], handovers: Sequence[Restart]) -> None:
        await_healthy({each.driver: [each.part] for each in restarts})
        self._hand_back(handovers)
        if phase.finish:
            phase.finish(host)
        if restarts:
            self.observer(Event("done", phase.name, "healthy", host))

    def _conclude(self, phase: Phase, batch: Sequence[str]) -> None:
        if phase.scope and batch:
            names = batch[0] + (f" and {len(batch) - 1} more" if batch[1:] else "")
            self.judge(f"{phase.name} on {names}", phase.scope, batch, outage=any(it in phase.outage for it in batch))
        self._put(f"active {phase.name}", None)

    def _hand_over(self, restarts: Sequence[Restart]) -> None:
        """Clients before their servers."""
        for restart in reversed(restarts):
            if any(each.before and each.after for each in restart.disruptions):
                self.checkpoint.put(_HANDOVERS, _member(restart), restart.units)
            for step in (step for each in restart.disruptions for step in each.before):
                restart.driver.run_step(step, optional=step.advisory)

    def _hand_back(self, restarts: Sequence[Restart]) -> None:
        for restart in restarts:
            # An interrupted run may have handed over more than this one restarts.
            units = {*restart.units, *self.checkpoint.section(_HANDOVERS).get(_member(restart), ())}
            for step in (step for each in restart.part.disrupted_by(units) for step in each.after):
                restart.driver.run_step(step, optional=step.advisory)
            self.checkpoint.put(_HANDOVERS, _member(restart), None)

    def _get(self, key: str) -> list[str] | None:
        return self.checkpoint.section(self.operation).get(key)

    def _put(self, key: str, values: Iterable[str] | None) -> None:
        self.checkpoint.put(self.operation, key, values)


def _on_each(hosts: Iterable[str], action: Callable[[str], object] | None) -> None:
    if action:
        run_parallel({host: partial(action, host) for host in hosts})


def _flat(restarts: Mapping[str, Sequence[Restart]]) -> list[Restart]:
    return [each for own in restarts.values() for each in own]


def _disruptions(restarts: Mapping[str, Sequence[Restart]]) -> list[Disruption]:
    return [each for restart in _flat(restarts) for each in restart.disruptions]


def _member(restart: Restart) -> str:
    return f"{restart.driver.stage.name} {restart.part.host}"
