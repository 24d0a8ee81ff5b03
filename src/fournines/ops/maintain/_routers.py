"""Decides which hosts take over a network host's routers and DHCP networks. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Set


def stranded(own: Collection[str], ready: Mapping[str, Collection[str]], others: Collection[str]) -> list[str]:
    """The routers in `own` that have no standby on `others`. `ready`: host -> routers."""
    return [router for router in own if not any(router in ready.get(host, ()) for host in others)]


def unmoved(own: Collection[str], active: Mapping[str, Collection[str]], host: str) -> list[str]:
    """The routers in `own` that are not yet active on exactly one other host. `active`: router -> hosts."""
    return [router for router in own if len(active.get(router, ())) != 1 or host in active.get(router, ())]


def additions(served: Mapping[str, Set[str]], host: str, healthy: Collection[str]) -> dict[str, str] | None:
    """For each network whose only DHCP agent is on `host`, the least loaded other host; None if there is no other.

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
