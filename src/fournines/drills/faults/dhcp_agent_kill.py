"""Kill Neutron's DHCP agent with SIGKILL.

Its DHCP servers keep running.
"""

from __future__ import annotations

from fournines.drills.faults.kill import Kill


class DhcpAgentKill(Kill):
    name = "dhcp-agent-kill"
    letter = "A"
    target = "network"
    stops = "neutron-dhcp"
    units = "neutron-dhcp-agent.service"
