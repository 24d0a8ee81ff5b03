"""The uplink of the network host on which routers are active is dead; all else reaches that host as before."""

from __future__ import annotations

from fournines.drills.faults.host_isolate import HostIsolate


class UplinkLoss(HostIsolate):
    name = "uplink-loss"
    letter = "G"
    target = "router"
    silences = False
    severs = True
    cuts = None
    networks = ("external",)
