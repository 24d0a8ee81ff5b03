"""Pure rule that spreads new routers over the network hosts.

A router becomes active on the host whose agent configures it first, which tends to be the same one. That host fails it
over once, if every standby host has at least two active routers fewer. VRRP picks the standby, so all must qualify.

Older routers never move: a failover interrupts traffic, and completes only while Neutron's server is up.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from fournines.services.openstack.neutron.onhost.l3_uplink_rule import HEALTHY

NEW_S = 120.0
"""Seconds for which a router is new after it appeared on this host."""
EVERY_S = 4.0
"""Seconds between decisions, so that the peers' counts include the previous failovers."""
SETTLE = 3
"""Decisions for which a router must have had a standby. By then the standby host has seen it active here."""


class Spreader:
    """Tracks this host's new routers. Those that exist when it is created are old."""

    def __init__(self, routers: "Sequence[str]") -> None:
        self._known, self._next = set(routers), 0.0
        self._new: dict[str, float] = {}
        self._movable: dict[str, int] = {}

    def due(self, routers: "Sequence[str]", now: float) -> bool:
        """Records the routers on this host at `now` (seconds), and returns whether to call `outgoing`."""
        appeared = {router: now for router in routers if router not in self._known}
        self._known = set(routers)
        self._new = {it: since for it, since in self._new.items() if it in self._known and now - since < NEW_S}
        self._new.update(appeared)
        if not self._new or now < self._next:
            return False
        self._next = now + EVERY_S
        return True

    def outgoing(self, own: "Mapping[str, Any]", others: "Sequence[Mapping[str, Any]]") -> "list[str]":
        """The routers to fail over now. The arguments are the `Uplink.status` of this host and of its peers."""
        served = set(own["serves"])
        loads = [len(other["serves"]) for other in others]
        moving: list[str] = []
        before, self._movable = self._movable, {}
        for router in list(self._new):
            if any(router in other["serves"] for other in others):
                # Active on a peer. If it fails over to this host later, it must not move back.
                if router not in served:
                    del self._new[router]
                continue
            standbys = [number for number, other in enumerate(others) if router in other["ready"]]
            healthy = all(others[it]["tunnels"] and others[it]["level"] == HEALTHY for it in standbys)
            if router not in served or not standbys or not healthy:
                continue
            self._movable[router] = before.get(router, 0) + 1
            if self._movable[router] >= SETTLE and all(loads[it] + 2 <= len(served) for it in standbys):
                served.remove(router)
                del self._new[router]
                moving.append(router)
                for number in standbys:
                    loads[number] += 1
        return moving
