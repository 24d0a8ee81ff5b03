"""Waiting until a cloud is well."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection

from fournines.model.cloud import Cloud
from fournines.ops.facts import Views, in_short, troubles

_LOOK_EVERY_S = 2.0


def await_healthy(
    cloud: Cloud,
    look: Callable[[], Views],
    tell: Callable[..., None],
    *,
    stage: str = "ready",
    limit: float,
    pace: Callable[[], float],
    follow: Callable[[], None] = lambda: None,
    seen: Views | None = None,
    glance: Callable[[Collection[str]], Views] | None = None,
    suspects: Collection[str] = (),
) -> tuple[Views, list[str]]:
    """What was seen last, and who is not well after `limit` seconds (nobody: healthy). Cores of half their speed, as
    `pace` says, have twice as long.

    `tell` hears stage, what happened and how long it took, as events have them. `follow` is called before each look.
    `seen`: just now, of all hosts. `glance`: between two looks at all hosts, at those alone that were not well.
    `suspects`: at these alone first.
    """
    began = time.monotonic()
    everybody = [host.name for host in cloud.hosts]
    views: Views = {}
    hosts = [name for name in everybody if name in suspects] or everybody
    unasked = set(everybody)
    while True:
        follow()
        looked = time.monotonic()
        if seen is None:
            seen = glance(hosts) if glance else look()
        views = {**views, **seen}
        unasked -= {*hosts, *seen}
        found = [each for each in troubles(views, cloud) if each.host not in unasked]
        passed = time.monotonic() - began
        complete, seen = set(everybody) <= set(seen), None
        over = passed >= limit and passed >= limit / pace()
        if (complete and not found) or (over and (found or not unasked)):
            problems = [str(each) for each in found]
            tell("fail" if problems else "done", stage, "; ".join(problems), seconds=passed)
            return views, problems
        tell("wait", stage, in_short(found) or "a look at all hosts", seconds=passed)
        sick = {each.host for each in found}
        hosts = [name for name in everybody if name in sick] or everybody
        if sick:
            # Looking takes from what is to recover: at most half of the time.
            time.sleep(max(_LOOK_EVERY_S, time.monotonic() - looked))
