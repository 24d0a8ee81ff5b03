"""Create and delete a security group."""

from __future__ import annotations

from fournines.clients.canaries._cycle import Cycle


class NetworkCycle(Cycle):
    name = "network-cycle"
    service = "neutron"
    path = "/v2.0/security-groups"
    plural = "security_groups"
    wrapper = "security_group"
