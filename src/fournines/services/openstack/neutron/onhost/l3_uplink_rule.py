"""Pure rules for when a network host fails its routers over, and when it isolates them.

Each host reports the level of its uplink, whether its tunnels have a link, and which routers it has on standby.

1. A router fails over only to a host that has it on standby, has tunnels and has a better uplink. Tenant networks also
   reach each other through the router, so it must keep running even if no host reaches the external network. With
   several uplinks, a better host is better on one and worse on none, so that routers never move back and forth.
2. A host without tunnels reaches only its own guests. VRRP runs over the tunnels, so other hosts take over its routers
   without its noticing. That is a split-brain: both answer for the same addresses, and Neutron believes the last to
   report. The host therefore isolates its routers from the external network, unless no other host has tunnels either.
   When its tunnels return, it gives up the routers that other hosts serve.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

DEAD, LINK_ONLY, HEALTHY = 0, 1, 2
"""Uplink levels: no link; a link, but the gateway does not respond; it responds, or the cloud file names none."""
WORSEN_AFTER_S, RECOVER_AFTER_S = 1.0, 5.0
"""Seconds for which a worse or a better level must persist before it takes effect."""


class Debounced:
    """A level that may flap. `level` is the debounced value, `seen` the latest observation."""

    def __init__(self, level: int) -> None:
        self.level = self.seen = level
        self._since: float | None = None

    def update(self, level: int, now: float) -> int:
        """Records an observation at `now` (seconds), and returns the debounced level."""
        self.seen = level
        if level == self.level:
            self._since = None
        elif self._since is None:
            self._since = now
        elif now - self._since >= (WORSEN_AFTER_S if level < self.level else RECOVER_AFTER_S):
            self.level, self._since = level, None
        return self.level


def to_fail_over(
    active: "Iterable[str]", own: int, others: "Iterable[Mapping[str, Any]]", levels: "Mapping[str, int] | None" = None
) -> "list[str]":
    """The `active` routers that should fail over (rule 1).

    `own` is the level of this host's worst uplink, and `levels` has that of each network. `others` has the status
    {level, tunnels, ready, serves} of each peer that responded, with `levels` if it has several uplinks.
    """

    def is_better(other: "Mapping[str, Any]") -> bool:
        if not levels or other.get("levels", {}).keys() != levels.keys():
            return other["level"] > own
        return other["levels"] != levels and all(other["levels"][name] >= level for name, level in levels.items())

    better = [other for other in others if other["tunnels"] and is_better(other)]
    ready = {router for other in better for router in other["ready"]}
    return [router for router in active if router in ready]


def served_elsewhere(active: "Iterable[str]", others: "Iterable[Mapping[str, Any]]") -> "list[str]":
    """The `active` routers that a peer serves too (rule 2).

    Only these are given up. If all hosts were isolated no peer serves any, and stopping keepalived everywhere would
    leave a router down for half a minute.
    """
    served = {router for other in others for router in other.get("serves", ())}
    return [router for router in active if router in served]


def should_isolate(others: "Collection[Mapping[str, Any]]") -> bool:
    """Whether a host without tunnels should isolate its routers. One that reaches no peer assumes it is cut off."""
    return not others or any(other["tunnels"] for other in others)
