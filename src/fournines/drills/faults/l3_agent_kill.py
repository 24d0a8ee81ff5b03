"""Kill Neutron's L3 agent with SIGKILL.

keepalived, the routers' addresses and the metadata proxy keep working.
"""

from __future__ import annotations

from fournines.drills.faults.kill import Kill


class L3AgentKill(Kill):
    name = "l3-agent-kill"
    letter = "A"
    target = "router"
    stops = "neutron-l3"
    units = "neutron-l3-agent.service"
