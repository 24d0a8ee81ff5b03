"""Decides what a controller announces, and where it passes on packets of other controllers' connections. Pure."""

from collections.abc import Collection, Sequence
from typing import Literal

Announcement = Literal["preferred", "backup", "withdrawn"]
"""`backup` has a longer AS path, so routers use it only while no controller is preferred."""
Balancer = Literal["responds", "hangs", "refuses"]


def announcement(balancer: Balancer, *, permitted: bool, stopping: bool, unfit: bool) -> Announcement:
    """`permitted`: the Pacemaker node has quorum and is not in standby. `stopping`: HAProxy is about to stop.

    Invariants:
    - A controller that is known not to serve attracts no client.
    - A mere suspicion never withdraws the route, since an overload or an expired certificate hits all controllers.
    """
    if not permitted or stopping or balancer == "refuses":
        return "withdrawn"
    return "backup" if unfit or balancer == "hangs" else "preferred"


def ring(own: str, members: Sequence[str], alive: Collection[str]) -> "tuple[str, int] | None":
    """The next live member, and the TTL with which a packet that enters here gets back here with a TTL of 1. None
    without live peers.

    Invariants:
    - If the members agree on who is alive, the packet visits each of them.
    - Whatever they believe, it stops, since only its first hop sets the TTL.
    """
    at = members.index(own)
    peers = [each for each in (*members[at + 1 :], *members[:at]) if each in alive]
    return (peers[0], len(peers) + 2) if peers else None
