"""Observes operations from round to round, and acts on orphaned ones. A successor observes anew."""

import fcntl
import hashlib
import syslog
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from typing import Any

from fournines.services.recovery.onhost.recovery_access import Access, one_line
from fournines.services.recovery.onhost.recovery_rule import Operation, Survey, Watch, advance
from fournines.services.recovery.onhost.recovery_sources import Source

LOCK = "/run/fournines-recovery.lock"
_RETRY_S, _MAX_RETRY_S = 10.0, 1800.0


def key_of(operation: Operation) -> str:
    """What an operator confirms: this remedy for this version of the resource."""
    text = repr((operation.kind, operation.id, operation.state, operation.version, operation.remedy))
    return hashlib.sha256(text.encode()).hexdigest()[:16]


@dataclass(frozen=True)
class Failure:
    error: str
    at: float
    delay: float


@dataclass
class Recovery:
    sources: Sequence[Source]
    survey: Callable[[Access, Collection[Operation]], Survey]
    watches: dict[Operation, Watch] = field(default_factory=dict[Operation, Watch])
    unreadable: dict[str, str] = field(default_factory=dict[str, str])
    failures: dict[Operation, Failure] = field(default_factory=dict[Operation, Failure])
    _origins: dict[Operation, Source] = field(default_factory=dict[Operation, Source])
    _read_at: dict[str, float] = field(default_factory=dict[str, float])

    def observe(self, access: Access) -> None:
        current: dict[Operation, Source] = {}
        resting = [source for source in self.sources if self._rests(source)]
        for source in (each for each in self.sources if each not in resting):
            self._read_at[source.name] = time.monotonic()
            try:
                current |= dict.fromkeys(source.find(access), source)
                self.unreadable.pop(source.name, None)
            except Exception as error:
                self.unreadable[source.name] = one_line(error)
        kept = {each: source for each, source in self._origins.items() if source in resting}
        survey = self.survey(access, [each for each in current if each in self.watches])
        self.watches = advance(self.watches, current, survey) | {each: self.watches[each] for each in kept}
        self._origins = current | kept
        self.failures = {each: failure for each, failure in self.failures.items() if each in self.watches}

    def _rests(self, source: Source) -> bool:
        recent = source.name in self._read_at and time.monotonic() - self._read_at[source.name] < source.interval
        return recent and not any(self._origins[each] == source for each in self.undecided())

    def undecided(self) -> list[Operation]:
        return [each for each, watch in self.watches.items() if not (watch.orphaned or watch.running or watch.unknown)]

    def due(self) -> list[Operation]:
        """Orphaned operations that have an action, unless it failed recently."""
        waiting = {each for each, failure in self.failures.items() if time.monotonic() < failure.at + failure.delay}
        return [each for each, watch in self.watches.items() if watch.orphaned and each.action and each not in waiting]

    def act(self, access: Access, operation: Operation, by: str) -> bool:
        """Returns whether the action ran. Earlier actions took time, so the resource is read once more."""
        text = f"{operation.kind} {operation.id} ({operation.state}, project {operation.project or 'unknown'})"
        try:
            with open(LOCK, "w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                action = next((it.action for it in self._origins[operation].find(access) if it == operation), None)
                if action:
                    syslog.syslog(syslog.LOG_NOTICE, f"{text}: {operation.remedy} [{by}]")
                    action()
        except Exception as error:
            syslog.syslog(syslog.LOG_ERR, f"{text}: failed: {one_line(error)}")
            delay = min(2 * self.failures[operation].delay, _MAX_RETRY_S) if operation in self.failures else _RETRY_S
            self.failures[operation] = Failure(one_line(error), time.monotonic(), delay)
            return False
        del self.watches[operation], self._origins[operation]
        return action is not None

    def findings(self, unknown_s: float = 0) -> list[dict[str, Any]]:
        """Orphaned operations, and those of at least that age whose workers cannot be checked."""
        return [
            {
                **{
                    name: getattr(each, name)
                    for name in ("kind", "id", "state", "project", "remedy", "size", "created")
                },
                "service": each.services[0],
                "key": key_of(each),
                "repairable": watch.orphaned and each.action is not None,
                "blocked": watch.unknown,
                "error": self.failures[each].error if each in self.failures else "",
            }
            for each, watch in self.watches.items()
            if watch.orphaned or (watch.unknown and time.monotonic() - watch.since >= unknown_s)
        ]
