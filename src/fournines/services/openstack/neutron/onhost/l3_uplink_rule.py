"""When routers leave a network host, and when a host cuts off its own. Pure.

Each host says how good its own uplink is, whether its tunnels have a link, and which routers it has ready.

1. A router leaves for a host with tunnels and a better uplink that has it ready, for no other one: tenants' networks
   reach each other through it too, whatever becomes of the world outside.
2. A host without tunnels serves no guest but its own. VRRP, which goes through them, has other hosts take its routers,
   and it hears nothing of that: both answer for the same addresses, and Neutron believes whichever spoke last. So it
   cuts its own off from the external network, unless the others have no tunnels either, and leaves those to
   them that they serve when it hears them again.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

DEAD, LINK, WHOLE = 0, 1, 2
"""Levels of an uplink: it has no link; its gateway is silent; that answers, or the cloud file names none."""
WORSE, BETTER = 1.0, 5.0
"""Seconds for which it has to be so before it counts."""


class Steady:
    """What counts of a level that may flap."""

    def __init__(self, level: int) -> None:
        self.level = self.seen = level
        self._since: float | None = None

    def see(self, level: int, now: float) -> int:
        """It is `level` at that instant (seconds); returns what counts."""
        self.seen = level
        if level == self.level:
            self._since = None
        elif self._since is None:
            self._since = now
        elif now - self._since >= (WORSE if level < self.level else BETTER):
            self.level, self._since = level, None
        return self.level


def leaving(active: "Iterable[str]", own: int, others: "Iterable[Mapping[str, Any]]") -> "list[str]":
    """Of the routers that are active here those that leave. `own`: level of this host's uplink; `others`: what the
    others say, {level, tunnels, ready, serves}, without those that are silent."""
    better = [other for other in others if other["tunnels"] and other["level"] > own]
    ready = {router for other in better for router in other["ready"]}
    return [router for router in active if router in ready]


def taken(active: "Iterable[str]", others: "Iterable[Mapping[str, Any]]") -> "list[str]":
    """Of the routers that are active here, and were cut off, those that another host serves by now. Where all had been
    cut off nobody does: the others stay, for without their keepalived no host would have them for half a minute."""
    served = {router for other in others for router in other.get("serves", ())}
    return [router for router in active if router in served]


def others_serve(others: "Collection[Mapping[str, Any]]") -> bool:
    """Whether those of a host without tunnels have been taken over. Who hears nobody at all is the one that is lost."""
    return not others or any(other["tunnels"] for other in others)
