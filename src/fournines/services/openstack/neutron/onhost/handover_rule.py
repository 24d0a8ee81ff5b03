"""Pure rule for which routers a network host hands over before its switch restarts."""

from collections.abc import Iterable, Mapping
from typing import Any


def movable(active: "Iterable[str]", own: "Mapping[str, Any]", peers: "Iterable[Mapping[str, Any]]") -> "list[str]":
    """The `active` routers to hand over. `own` and `peers` are statuses of the uplink monitors that responded.

    A router moves only if a peer has it ready, has tunnels, and has no uplink that is worse than this host's. Any other
    is better off here: it pauses only while the switch restarts.
    """
    ready = {
        router
        for peer in peers
        if peer["tunnels"] and peer["level"] >= own["level"]
        if all(peer.get("levels", {}).get(name, peer["level"]) >= it for name, it in own.get("levels", {}).items())
        for router in peer["ready"]
    }
    return [router for router in active if router in ready]
