"""Take down the external uplink of the host with the active routers.

Its other networks stay up.
"""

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
