"""Kill ovs-vswitchd with SIGKILL on the host with the active routers.

A userspace datapath forwards nothing until the daemon is back.
"""

from __future__ import annotations

from fournines.drills.faults.kill import Kill
from fournines.services.openstack.neutron.openvswitch import UNIT


class OvsKill(Kill):
    name = "ovs-kill"
    letter = "S"
    target = "router"
    stops = "openvswitch"
    units = UNIT
