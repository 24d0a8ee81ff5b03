"""Decides which hosts take over a network host's routers and DHCP networks. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Set


def stranded(own: Collection[str], ready: Mapping[str, Collection[str]], others: Collection[str]) -> list[str]:
    """The routers in `own` that have no standby on `others`. `ready`: host -> routers."""
    return [router for router in own if not any(router in ready.get(host, ()) for host in others)]


def unmoved(own: Collection[str], active: Mapping[str, Collection[str]], host: str) -> list[str]:
    """The routers in `own` that are not yet active on exactly one other host. `active`: router -> hosts."""
    return [router for router in own if len(active.get(router, ())) != 1 or host in active.get(router, ())]


def host_at_fault(stuck: Collection[str], projects: Mapping[str, str]) -> bool:
    """Whether `stuck` routers stop the operation instead of being listed. `projects`: router -> its project.

    They do if most projects have no router that works. So a host that can run no router always stops it, and one
    project among several never does, however many routers it has. Routers that are not in `projects` do not count.
    """
    working = {project for router, project in projects.items() if router not in stuck}
    return 2 * len(working) < len(set(projects.values()))


def additions(served: Mapping[str, Set[str]], host: str, healthy: Collection[str]) -> dict[str, str] | None:
    """For each network or router whose only agent is on `host`, the least loaded other host; None if there is none.

    `served`: host -> networks. `healthy`: hosts whose agent is alive and enabled.
    """
    others = [name for name in served if name != host and name in healthy]
    covered = set[str]().union(*(served[name] for name in others))
    alone = sorted(served.get(host, set[str]()) - covered)
    if not alone:
        return {}
    if not others:
        return None
    load = {name: len(served[name]) for name in others}
    found: dict[str, str] = {}
    for network in alone:
        name = min(others, key=lambda each: load[each])
        load[name] += 1
        found[network] = name
    return found
