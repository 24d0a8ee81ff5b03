"""Waits for a cloud to become healthy."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection

from fournines.model.cloud import Cloud
from fournines.ops.facts import Views, health_problems, summarize_problems

_LOOK_EVERY_S = 2.0
_LONGEST_PAUSE_S = 20.0


def await_healthy(
    cloud: Cloud,
    look: Callable[[], Views],
    emit: Callable[..., None],
    *,
    stage: str = "ready",
    limit: float,
    pace: Callable[[], float],
    follow: Callable[[], None] = lambda: None,
    seen: Views | None = None,
    check_health: Callable[[Collection[str]], Views] | None = None,
    suspects: Collection[str] = (),
) -> tuple[Views, list[str]]:
    """Poll until the cloud is healthy or `limit` seconds have passed. Returns the last views and remaining problems.

    `limit` is divided by the relative CPU speed from `pace`. `emit` takes the fields of an `Event`. `follow` is called
    before each inspection. `seen`: a fresh inspection of all hosts to start with. `check_health`: inspects only the
    unhealthy hosts between full inspections. `suspects`: the hosts to inspect first.
    """
    began = time.monotonic()
    all_hosts = [host.name for host in cloud.hosts]
    views: Views = {}
    hosts = [name for name in all_hosts if name in suspects] or all_hosts
    unchecked = set(all_hosts)
    while True:
        follow()
        poll_began = time.monotonic()
        if seen is None:
            seen = check_health(hosts) if check_health else look()
        views = {**views, **seen}
        unchecked -= {*hosts, *seen}
        found = [each for each in health_problems(views, cloud) if each.host not in unchecked]
        passed = time.monotonic() - began
        complete, seen = set(all_hosts) <= set(seen), None
        timed_out = passed >= limit and passed >= limit / pace()
        if (complete and not found) or (timed_out and (found or not unchecked)):
            problems = [str(each) for each in found]
            emit("fail" if problems else "done", stage, "; ".join(problems), seconds=passed)
            return views, problems
        emit("wait", stage, summarize_problems(found) or "a health check of all hosts", seconds=passed)
        unhealthy = {each.host for each in found}
        hosts = [name for name in all_hosts if name in unhealthy] or all_hosts
        if unhealthy:
            # Inspection competes with recovery for CPU, so it runs about half of the time. The pause is capped
            # because it counts towards the reported recovery time.
            time.sleep(min(max(_LOOK_EVERY_S, time.monotonic() - poll_began), _LONGEST_PAUSE_S))
