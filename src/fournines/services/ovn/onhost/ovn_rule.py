"""Pure rules for the membership of OVN's clusters, and for a gateway's candidacy."""

from collections.abc import Collection, Iterable, Mapping
from typing import Any


def first_start(first: bool, peers: "Collection[bool | None]") -> str:
    """What a member without data does: `create`, `join` or `wait`.

    `first`: it is the first in the cloud file. `peers`: whether each other member has a cluster; None: no response.

    1. A cluster is created only if every other member reports that it has none. A second, empty cluster would make
       the chassis that connect to it delete their flows.
    2. Only one member ever creates it.
    """
    if not first or any(peers):
        return "join"
    return "wait" if None in peers else "create"


def stale_servers(servers: "Mapping[str, str]", own: str, declared: "Collection[str]") -> "list[str]":
    """The IDs among `servers` (ID -> address) that the member `own` removes: those of hosts that left the cloud file,
    and its own predecessors. Never itself, and never a server at another declared address."""
    return [each for each, at in servers.items() if each != own and (at not in declared or at == servers.get(own))]


def should_withdraw(levels: "Mapping[str, int]", peers: "Iterable[Mapping[str, Any]]") -> bool:
    """Whether a gateway with these uplink levels gives up its routers.

    Only for a peer that takes routers, has tunnels, and is better on one uplink and worse on none. So gateways that
    all lose a network keep their routers, and the best one never withdraws.
    """
    return any(
        peer["offered"]
        and peer["tunnels"]
        and peer["levels"].keys() == levels.keys()
        and peer["levels"] != levels
        and all(peer["levels"][name] >= level for name, level in levels.items())
        for peer in peers
    )
