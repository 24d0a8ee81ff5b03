"""Decides which operations no living worker will finish. Pure.

An unfinished operation is in a queue, in a process, or lost. Invariants of `advance`:

1. An operation is never orphaned while a living process works on it, however long, or a queue may hold its request.
2. A host that cannot be read counts as working on everything, unless it is known to be dead.
3. Any change of the operation's database row starts its observation anew.
4. Otherwise it is orphaned after SURVEYS consecutive surveys that span QUIET_S. One survey is not atomic, and can miss
   a request that passes from one daemon to the next.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

SURVEYS, QUIET_S = 3, 20.0
POST_S = 300.0
"""After this time a POST holds only the IDs in its path. Its client is gone, and Cinder's restore request would wait
forever for the very volume that is stuck."""


class Queue(NamedTuple):
    service: str
    name: str
    cell: str = ""
    host: str = ""
    """The only host that reads it. If that is dead, the queue does not count."""


@dataclass(frozen=True)
class Operation:
    """A resource in a transitional state, or a leaked one."""

    services: tuple[str, ...]
    """Whose daemons may be working on it; the owner first."""
    kind: str
    id: str
    state: str
    version: str
    remedy: str
    """What `action` does. Without an action: advice for the operator."""
    action: Callable[[], object] | None = field(default=None, compare=False)
    automatic: bool = True
    project: str = ""
    related: tuple[str | None, ...] = ()
    """Other IDs by which a request may name it."""
    hosts: tuple[str, ...] = ()
    """Where it may be worked on, besides the controllers."""
    queues: tuple[Queue, ...] = ()
    size: int | None = field(default=None, compare=False)
    """In bytes, as provisioned."""
    created: float | None = field(default=None, compare=False)
    """In seconds since the epoch."""


@dataclass(frozen=True)
class Work:
    """What one service's daemons on one host are doing."""

    ids: Collection[str] = ()
    post_ages: Collection[float] = ()
    untracked: Collection[str] = ()
    """Daemons that do not mark their work, because they are starting or predate the markers."""


@dataclass(frozen=True)
class Survey:
    at: float
    """Its start."""
    controllers: tuple[str, ...]
    work: Mapping[str, Mapping[str, Work]]
    """Responding host -> service -> work."""
    dead: Collection[str]
    idle: Collection[Queue]
    """Queues that have a consumer and no message."""


@dataclass(frozen=True)
class Watch:
    since: float
    quiet: tuple[float, ...] = ()
    """The times of the consecutive surveys that found no worker, until there are enough."""
    running: bool = False
    unknown: str = ""
    """Why the last survey was inconclusive."""

    @property
    def orphaned(self) -> bool:
        return len(self.quiet) >= SURVEYS and self.quiet[-1] - self.quiet[0] >= QUIET_S


def advance(before: Mapping[Operation, Watch], current: Iterable[Operation], survey: Survey) -> dict[Operation, Watch]:
    """`current` was read before the survey, which must cover those that are also in `before`."""
    return {each: _observe(each, before[each], survey) if each in before else Watch(survey.at) for each in current}


def _observe(operation: Operation, watch: Watch, survey: Survey) -> Watch:
    dead = {host for host in survey.dead if host not in survey.work}
    unknown: list[str] = []
    for host in sorted({*survey.controllers, *operation.hosts} - dead):
        if host not in survey.work:
            unknown.append(f"{host} does not respond and is not fenced")
            continue
        for work in (survey.work[host].get(service, Work()) for service in operation.services):
            named = any(each in work.ids for each in (operation.id, *operation.related))
            if named or any(survey.at - watch.since <= age < POST_S for age in work.post_ages):
                return Watch(watch.since, running=True)
            unknown += [f"{unit} on {host} is starting, or needs a restart" for unit in work.untracked]
    unknown += [
        f"the queue {queue.name} has a backlog or no consumer, or cannot be read"
        for queue in operation.queues
        if queue not in survey.idle and queue.host not in dead
    ]
    if unknown:
        return Watch(watch.since, unknown=unknown[0])
    return watch if watch.orphaned else Watch(watch.since, (*watch.quiet, survey.at))
